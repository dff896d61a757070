internal import MartletPlatform
internal import MartletStorage

/// An access key, from a file in the format of `~/.aws/credentials`. No error quotes the file.
struct S3Credentials {
    let id: String
    let secret: String
    let token: String?

    /// Takes the profile `default`, or what precedes the first profile.
    init(file path: String) throws(StorageError) {
        guard !path.isEmpty else { throw .refused(reason: "'s3-credentials-file' is not set") }
        guard let bytes = try? FileSystem.read(path, bytesMax: 1 << 20) else {
            throw .refused(reason: "cannot read the file set in 's3-credentials-file'")
        }
        var (values, isDefault) = ([Substring: String](), true)
        for line in bytes.split(separator: UInt8(ascii: "\n")) {
            // This also removes a byte order mark, carriage returns and quotes.
            let text = String(
                decoding: line.filter { 0x23...0x7E ~= $0 && $0 != 0x27 || $0 == 0x21 },
                as: UTF8.self)
            if text.hasPrefix("[") { isDefault = text == "[default]" }
            let sides = text.split(separator: "=", maxSplits: 1)
            if isDefault, sides.count == 2 { values[sides[0].lowercased()[...]] = String(sides[1]) }
        }
        guard let id = values["aws_access_key_id"], let secret = values["aws_secret_access_key"]
        else {
            throw .refused(
                reason:
                    "\(path) needs aws_access_key_id and aws_secret_access_key, in the profile [default]"
            )
        }
        (self.id, self.secret, token) = (id, secret, values["aws_session_token"])
    }
}
