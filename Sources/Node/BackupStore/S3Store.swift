internal import MartletPlatform
public import MartletStorage

/// The objects under a prefix of a bucket, in S3 or a compatible store.
public final class S3Store: ObjectStore {
    public struct Settings: Sendable {
        public var endpoint = ""
        public var region = ""
        public var credentialsFile = ""
        public var caFile = ""

        public init() {}
    }

    /// The pauses between them add up to about 25 s.
    private static let attemptsMax = 12
    private static let pauseMsMax: UInt32 = 5000
    /// Of a thousand objects each.
    private static let pagesMax = 20_000
    /// Only codes are reported, since a server's message may quote the access key or the token.
    private static let advice = [
        "InvalidAccessKeyId": "the store does not know the access key in 's3-credentials-file'",
        "SignatureDoesNotMatch": "the secret key in 's3-credentials-file' is wrong",
        "ExpiredToken": "the token in 's3-credentials-file' has expired",
        "AccessDenied": "the key in 's3-credentials-file' is wrong or lacks a permission",
        "NoSuchBucket": "the bucket does not exist",
        "AuthorizationHeaderMalformed": "check 's3-region'",
        "PermanentRedirect": "check 's3-endpoint' and 's3-region'",
        "RequestTimeTooSkewed": "check this machine's clock",
    ]

    public let title: String
    public var directory: String? { nil }
    public private(set) var keepsDeletedObjects = false
    private let settings: Settings
    private let host: String
    private let bucketPath: String
    private let prefix: String
    private let client: HTTPClient
    private let isCancelled: () -> Bool

    public init(
        bucket: String, prefix: String, _ settings: Settings, isCancelled: @escaping () -> Bool
    ) throws(StorageError) {
        guard !settings.endpoint.isEmpty else { throw .refused(reason: "'s3-endpoint' is not set") }
        (title, bucketPath) = (String("s3://\(bucket)/\(prefix)".dropLast()), "/" + bucket)
        (self.prefix, self.settings, self.isCancelled) = (prefix, settings, isCancelled)
        // A proxy in front of the store may remove a default port from the signed header.
        let authority = settings.endpoint.split(separator: "/").last ?? ""
        let port = settings.endpoint.hasPrefix("https") ? ":443" : ":80"
        host = String(authority.hasSuffix(port) ? authority.dropLast(port.count) : authority)
        client = try HTTPClient(caFile: settings.caFile)
    }

    private func request(_ method: String, for name: String) -> S3Request {
        S3Request(method: method, path: bucketPath + "/" + prefix + name)
    }

    public func put(_ name: String, _ bytes: [UInt8]) throws(StorageError) {
        var request = request("PUT", for: name)
        (request.body, request.headers["content-type"]) = (bytes, "application/octet-stream")
        request.addChecksum()
        _ = try send(request)
    }

    public func get(_ name: String) throws(StorageError) -> ObjectContents {
        try send(request("GET", for: name))
    }

    /// A listing does not show the access tier of Intelligent-Tiering, nor a temporary copy of an
    /// archived object. Only a read is certain, in every compatible store.
    public func isArchived(_ name: String) throws(StorageError) -> Bool {
        var request = request("GET", for: name)
        request.headers["range"] = "bytes=0-0"
        return try send(request) == .archived
    }

    public func delete(_ name: String) throws(StorageError) {
        _ = try send(request("DELETE", for: name))
    }

    public func list(_ folder: String) throws(StorageError) -> [String: ObjectEntry] {
        let start = Array((prefix + folder).utf8)
        let common = [
            "delimiter": Array("/".utf8), "encoding-type": Array("url".utf8),
            "list-type": Array("2".utf8), "prefix": start,
        ]
        var (entries, continuation) = ([String: ObjectEntry](), [String: [UInt8]]())
        for _ in 0..<Self.pagesMax {
            let query = common.merging(continuation) { $1 }
            let response = try send(S3Request(method: "GET", path: bucketPath, query: query))
            guard let page = response.bytes.flatMap(client.elements).flatMap(S3Page.init) else {
                break
            }
            for (key, entry) in page.entries {
                let child = key.dropFirst(start.count).prefix { $0 != UInt8(ascii: "/") }
                if !child.isEmpty { entries[String(decoding: child, as: UTF8.self)] = entry }
            }
            guard let next = page.continuation else { return entries }
            guard next != continuation else { break }
            continuation = next
        }
        throw .refused(reason: "\(title): 's3-endpoint' returned an invalid listing")
    }

    /// Every request is idempotent, so all are retried.
    private func send(_ request: S3Request) throws(StorageError) -> ObjectContents {
        var reason = "the operation was stopped"
        for attempt in 0..<Self.attemptsMax {
            let pauseMs = attempt == 0 ? 0 : min(25 << UInt32(attempt), Self.pauseMsMax)
            for _ in 0..<pauseMs / 50 where !isCancelled() { SystemClock.sleep(ms: 50) }
            guard !isCancelled() else { break }
            // Read each time, so that a token can rotate during a backup.
            let credentials = try S3Credentials(file: settings.credentialsFile)
            let headers = request.signedHeaders(
                host: host, region: settings.region,
                time: String(SystemClock.stamp.map { $0 == "-" ? "T" : $0 }) + "Z", credentials)
            let mayRetry: Bool
            switch client.send(
                request.method, settings.endpoint + request.target, headers: headers, request.body,
                isCancelled: isCancelled)
            {
            case .response(let response) where 200..<300 ~= response.status:
                if response.headers.contains("x-amz-delete-marker:true") {
                    keepsDeletedObjects = true
                }
                return .found(response.body)
            case .response(let response):
                let code =
                    client.elements(in: response.body)?.first { $0.name == "Code" }?.text ?? ""
                if code == "NoSuchKey", request.method != "PUT" { return .missing }
                if code == "InvalidObjectState", request.method == "GET" { return .archived }
                let isWord =
                    code.count < 64 && code.allSatisfy { $0.isLetter || $0.isNumber }
                    && !code.contains(credentials.id) && !code.contains(credentials.token ?? " ")
                reason =
                    "HTTP \(response.status) \(isWord ? code : "")"
                    + (Self.advice[code].map { ": " + $0 } ?? "")
                mayRetry =
                    [408, 429, 500, 502, 503, 504].contains(response.status)
                    || ["RequestTimeout", "IncompleteBody", "BadDigest"].contains(code)
            case .failed(let error, let isTransient): (reason, mayRetry) = (error, isTransient)
            }
            guard mayRetry else { break }
        }
        throw .refused(reason: "\(title): \(request.method) failed: \(reason)")
    }
}
