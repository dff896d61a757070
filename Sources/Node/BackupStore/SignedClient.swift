internal import MartletCCurl
internal import MartletStorage

/// HTTP requests with AWS Signature Version 4, on one connection.
@safe final class SignedClient {
    enum Result {
        case response(status: Int, body: [UInt8])
        case failed(String, mayRetry: Bool)
    }

    /// What the C functions get in place of closures.
    private final class Sink {
        var bytes: [UInt8] = []
        var elements: [(name: String, text: String)] = []
        var isCancelled = { false }

        static func at(_ context: UnsafeMutableRawPointer?) -> Sink {
            guard let context = unsafe context else { fatalError("a callback has no context") }
            return unsafe Unmanaged.fromOpaque(context).takeUnretainedValue()
        }
    }

    private let pointer: OpaquePointer

    init(region: String, caFile: String) throws(StorageError) {
        guard let opened = unsafe martlet_http_open("aws:amz:\(region):s3", caFile) else {
            throw .refused(reason: "S3 needs libcurl and Expat: install libcurl4 and libexpat1")
        }
        unsafe pointer = opened
    }

    deinit { unsafe martlet_http_close(pointer) }

    /// - Parameter url: with a sorted and encoded query, since libcurl 7.88 signs it as it is.
    func send(
        _ method: String, _ url: String, _ body: [UInt8], as credentials: S3Credentials,
        isCancelled: @escaping () -> Bool
    ) -> Result {
        // S3 requires this header and checks the body against it. libcurl 7.88 does not add it.
        var headers = ["x-amz-content-sha256: " + digest(of: body)]
        if let token = credentials.token { headers.append("x-amz-security-token: " + token) }
        if method == "PUT" { headers.append("Content-Type: application/octet-stream") }
        for header in headers { unsafe martlet_http_add_header(pointer, header) }
        let sink = Sink()
        sink.isCancelled = isCancelled
        let status = unsafe martlet_http_send(
            pointer, method, url, credentials.id, credentials.secret, body, body.count,
            Unmanaged.passUnretained(sink).toOpaque()
        ) { context, bytes, size in
            let sink = unsafe Sink.at(context)
            unsafe sink.bytes.append(contentsOf: UnsafeRawBufferPointer(start: bytes, count: size))
            return sink.bytes.count <= objectSizeMax && !sink.isCancelled()
        }
        guard status <= martlet_http_untrusted else {
            return .response(status: status, body: sink.bytes)
        }
        return .failed(
            unsafe String(cString: martlet_http_error(pointer)),
            mayRetry: status == martlet_http_failed)
    }

    /// The elements of an XML document in the order of their ends; nil if it is malformed.
    func elements(in document: [UInt8]) -> [(name: String, text: String)]? {
        let sink = Sink()
        let isValid = unsafe martlet_xml_parse(
            document, Int32(document.count), Unmanaged.passUnretained(sink).toOpaque()
        ) { context, name, text, size in
            let sink = unsafe Sink.at(context)
            unsafe sink.bytes.append(
                contentsOf: UnsafeRawBufferPointer(start: text, count: Int(size)))
            guard let name = unsafe name else { return }
            // What precedes its text is the document's indentation.
            let text = String(decoding: sink.bytes.drop { $0 <= 0x20 }, as: UTF8.self)
            sink.elements.append((unsafe String(cString: name), text))
            sink.bytes = []
        }
        return isValid ? sink.elements : nil
    }
}
