internal import MartletCCurl
internal import MartletStorage

/// HTTP requests on one connection.
@safe final class HTTPClient {
    struct Response {
        var status = 0
        /// Lines in lower case, without white space.
        var headers: [String] = []
        var body: [UInt8] = []
    }

    enum Result {
        case response(Response)
        case failed(String, mayRetry: Bool)
    }

    /// What the C functions get in place of closures.
    private final class Sink {
        var bytes: [UInt8] = []
        var headers: [String] = []
        var elements: [(name: String, text: String)] = []
        var isCancelled = { false }

        static func at(_ context: UnsafeMutableRawPointer?) -> Sink {
            guard let context = unsafe context else { fatalError("a callback has no context") }
            return unsafe Unmanaged.fromOpaque(context).takeUnretainedValue()
        }
    }

    private static let headersMax = 1000

    private let pointer: OpaquePointer

    init(caFile: String) throws(StorageError) {
        guard let opened = unsafe martlet_http_open(caFile) else {
            throw .refused(reason: "S3 needs libcurl and Expat: install libcurl4 and libexpat1")
        }
        unsafe pointer = opened
    }

    deinit { unsafe martlet_http_close(pointer) }

    func send(
        _ method: String, _ url: String, headers: [String: String], _ body: [UInt8],
        isCancelled: @escaping () -> Bool
    ) -> Result {
        for (name, value) in headers {
            unsafe martlet_http_add_header(pointer, "\(name): \(value)")
        }
        let sink = Sink()
        sink.isCancelled = isCancelled
        let status = unsafe martlet_http_send(
            pointer, method, url, body, body.count, Unmanaged.passUnretained(sink).toOpaque()
        ) { context, isHeader, bytes, size in
            let sink = unsafe Sink.at(context)
            let part = unsafe [UInt8](UnsafeRawBufferPointer(start: bytes, count: size))
            if isHeader {
                sink.headers.append(
                    String(decoding: part.filter { $0 > 0x20 }, as: UTF8.self).lowercased())
            } else {
                sink.bytes += part
            }
            return sink.bytes.count <= objectSizeMax && sink.headers.count <= HTTPClient.headersMax
                && !sink.isCancelled()
        }
        guard status <= martlet_http_untrusted else {
            return .response(Response(status: status, headers: sink.headers, body: sink.bytes))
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
