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
    private let base: String
    private let prefix: String
    private let credentialsFile: String
    private let client: SignedClient
    private let isCancelled: () -> Bool

    public init(
        bucket: String, prefix: String, _ settings: Settings, isCancelled: @escaping () -> Bool
    ) throws(StorageError) {
        guard !settings.endpoint.isEmpty else { throw .refused(reason: "'s3-endpoint' is not set") }
        (title, base) = (
            String("s3://\(bucket)/\(prefix)".dropLast()), settings.endpoint + "/" + bucket
        )
        (self.prefix, credentialsFile, self.isCancelled) = (
            prefix, settings.credentialsFile, isCancelled
        )
        client = try SignedClient(region: settings.region, caFile: settings.caFile)
    }

    public func put(_ name: String, _ bytes: [UInt8]) throws(StorageError) {
        _ = try request("PUT", "/" + prefix + name, bytes)
    }

    public func get(_ name: String) throws(StorageError) -> [UInt8]? {
        try request("GET", "/" + prefix + name)
    }

    public func delete(_ name: String) throws(StorageError) {
        _ = try request("DELETE", "/" + prefix + name)
    }

    public func list(_ folder: String) throws(StorageError) -> [String: Int] {
        let start = prefix + folder
        var (sizes, continuation) = ([String: Int](), "")
        for _ in 0..<Self.pagesMax {
            let query = "?\(continuation)delimiter=%2F&list-type=2&prefix=\(Self.encoded(start))"
            guard let elements = try request("GET", query).flatMap(client.elements),
                elements.last?.name == "ListBucketResult"
            else { break }
            var fields: [String: String] = [:]
            for (name, text) in elements {
                fields[name] = text
                let key =
                    name == "Contents"
                    ? fields["Key"] : name == "CommonPrefixes" ? fields["Prefix"] : nil
                guard let key, let child = key.dropFirst(start.count).split(separator: "/").first
                else { continue }
                sizes[String(child)] = fields.removeValue(forKey: "Size").flatMap { Int($0) } ?? 0
            }
            // A page may be short, or empty, before the last one.
            guard fields["IsTruncated"] == "true" else { return sizes }
            guard let token = fields["NextContinuationToken"] else { break }
            continuation = "continuation-token=\(Self.encoded(token))&"
        }
        throw .refused(reason: "\(title): 's3-endpoint' has sent an invalid listing")
    }

    /// Returns nil if the object does not exist. Every request is idempotent, so all are retried.
    private func request(_ method: String, _ path: String, _ body: [UInt8] = [])
        throws(StorageError) -> [UInt8]?
    {
        var reason = "it was stopped"
        for attempt in 0..<Self.attemptsMax {
            let pauseMs = attempt == 0 ? 0 : min(25 << UInt32(attempt), Self.pauseMsMax)
            for _ in 0..<pauseMs / 50 where !isCancelled() { SystemClock.sleep(ms: 50) }
            guard !isCancelled() else { break }
            // Read each time, so that a token can rotate during a backup.
            let credentials = try S3Credentials(file: credentialsFile)
            let mayRetry: Bool
            switch client.send(method, base + path, body, as: credentials, isCancelled: isCancelled)
            {
            case .response(200..<300, let response): return response
            case .response(let status, let response):
                let code = client.elements(in: response)?.first { $0.name == "Code" }?.text ?? ""
                if code == "NoSuchKey", method != "PUT" { return nil }
                let isWord =
                    code.count < 64 && code.allSatisfy { $0.isLetter || $0.isNumber }
                    && !code.contains(credentials.id) && !code.contains(credentials.token ?? " ")
                reason =
                    "HTTP \(status) \(isWord ? code : "")"
                    + (Self.advice[code].map { ": " + $0 } ?? "")
                mayRetry =
                    [408, 429, 500, 502, 503, 504].contains(status)
                    || ["RequestTimeout", "IncompleteBody"].contains(code)
            case .failed(let error, let isTransient): (reason, mayRetry) = (error, isTransient)
            }
            guard mayRetry else { break }
        }
        throw .refused(reason: "\(title): \(method) failed: \(reason)")
    }

    private static func encoded(_ text: String) -> String {
        text.utf8.map { byte in
            let letter = Character(Unicode.Scalar(byte))
            let isPlain =
                letter.isASCII && (letter.isLetter || letter.isNumber || "-._~".contains(letter))
            return isPlain
                ? String(letter)
                : "%" + String(0x100 + Int(byte), radix: 16, uppercase: true).dropFirst()
        }.joined()
    }
}
