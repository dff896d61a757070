internal import MartletEssentials
internal import MartletPlatform

/// A request to S3, and its AWS Signature Version 4.
///
/// libcurl can sign, but its releases disagree on the canonical form of a query: 8.14 to 8.18 get
/// `%2B` wrong. Here one text is both sent and signed.
struct S3Request {
    let method: String
    /// Needs no percent-encoding.
    let path: String
    var query: [String: [UInt8]] = [:]
    /// Names are in lower case.
    var headers: [String: String] = [:]
    var body: [UInt8] = []

    private var canonicalQuery: String {
        query.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value.percentEncoded)" }
            .joined(separator: "&")
    }

    var target: String { query.isEmpty ? path : path + "?" + canonicalQuery }

    /// A bucket with Object Lock refuses an upload without a checksum header, even though the
    /// signature covers the body. Not every compatible store knows the newer headers.
    mutating func addChecksum() {
        if let sum = Cryptography.md5(pieces: pieces(of: body)) {
            headers["content-md5"] = sum.base64
        } else {
            headers["x-amz-sdk-checksum-algorithm"] = "SHA256"
            headers["x-amz-checksum-sha256"] = Cryptography.sha256(pieces: pieces(of: body)).base64
        }
    }

    /// All headers to send.
    ///
    /// - Parameter time: in UTC, as in `20261223T042700Z`.
    func signedHeaders(host: String, region: String, time: String, _ credentials: S3Credentials)
        -> [String: String]
    {
        let bodyHash = digest(of: body)
        var all = headers
        (all["host"], all["x-amz-date"], all["x-amz-content-sha256"]) = (host, time, bodyHash)
        all["x-amz-security-token"] = credentials.token
        // A proxy may drop a range.
        let signed = all.filter { $0.key != "range" }.sorted { $0.key < $1.key }
        let names = signed.map(\.key).joined(separator: ";")
        let lines = signed.map { "\($0.key):\($0.value)\n" }.joined()
        let canonical = [method, path, canonicalQuery, lines, names, bodyHash].joined(
            separator: "\n")
        let scopeParts = [String(time.prefix(8)), region, "s3", "aws4_request"]
        let scope = scopeParts.joined(separator: "/")
        let text = "AWS4-HMAC-SHA256\n\(time)\n\(scope)\n\(digest(of: Array(canonical.utf8)))"
        let signature = (scopeParts + [text]).reduce(Array("AWS4\(credentials.secret)".utf8)) {
            Cryptography.hmacSHA256(key: $0, message: Array($1.utf8))
        }
        all["authorization"] =
            "AWS4-HMAC-SHA256 Credential=\(credentials.id)/\(scope), SignedHeaders=\(names), "
            + "Signature=\(hexadecimal(signature))"
        return all
    }
}
