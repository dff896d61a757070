internal import MartletPlatform
internal import MartletStorage

/// An access key, from a file in the format of `~/.aws/credentials`. No error quotes the file.
struct S3Credentials {
    private typealias Text = ArraySlice<Unicode.Scalar>

    let id: String
    let secret: String
    let token: String?

    init(file path: String) throws(StorageError) {
        guard !path.isEmpty else { throw .refused(reason: "'s3-credentials-file' is not set") }
        guard let bytes = try? FileSystem.read(path, bytesMax: 1 << 20) else {
            throw .refused(reason: "cannot read the file set in 's3-credentials-file'")
        }
        try self.init(bytes, from: path)
    }

    /// Takes the profile `default`, or what precedes the first profile.
    init(_ bytes: [UInt8], from path: String) throws(StorageError) {
        // A comment may be in any encoding.
        let lines =
            TextFile.lines(of: bytes)
            ?? TextFile.lines(of: Array(String(decoding: bytes, as: UTF8.self).utf8))
        let values = Self.defaultProfile(in: lines ?? [])
        guard let id = values["aws_access_key_id"], let secret = values["aws_secret_access_key"]
        else {
            throw .refused(
                reason: "\(path) needs aws_access_key_id and aws_secret_access_key, in the profile "
                    + "[default]")
        }
        let token = values["aws_session_token"] ?? values["aws_security_token"]
        // Both are sent in HTTP headers.
        guard (id + (token ?? "")).utf8.allSatisfy({ 0x21...0x7E ~= $0 }) else {
            throw .refused(
                reason: "\(path): aws_access_key_id or aws_session_token has a space, or a "
                    + "character that is not ASCII")
        }
        (self.id, self.secret, self.token) = (id, secret, token)
    }

    /// The values that are not empty, by their names in lowercase.
    private static func defaultProfile(in lines: [String]) -> [String: String] {
        var (values, isDefault) = ([String: String](), true)
        for line in lines.map({ trimmed(Array($0.unicodeScalars)[...]) }) {
            if line.first == "[" {
                let words = line.dropFirst().prefix { $0 != "]" }.split(
                    whereSeparator: \.isInvisible)
                isDefault = [["default"], ["profile", "default"]].contains(words.map(string))
            } else if isDefault, let sign = line.firstIndex(where: { $0 == "=" || $0 == ":" }) {
                let value = value(of: trimmed(line[(sign + 1)...]))
                values[string(trimmed(line[..<sign])).lowercased()] =
                    value.isEmpty ? nil : string(value)
            }
        }
        return values
    }

    /// Without quotes and without a comment, which begins with a space and `#` or `;`. A value may
    /// contain these signs, and begin with one.
    private static func value(of text: Text) -> Text {
        if let quote = text.first, quote == "\"" || quote == "'",
            let end = text.dropFirst().firstIndex(of: quote)
        {
            return text[..<end].dropFirst()
        }
        let comment = text.indices.first { index in
            let neighbor = index == text.startIndex ? text.dropFirst().first : text[index - 1]
            return (text[index] == "#" || text[index] == ";") && neighbor?.isInvisible != false
        }
        return trimmed(text[..<(comment ?? text.endIndex)])
    }

    private static func trimmed(_ text: Text) -> Text {
        var text = text.drop(while: \.isInvisible)
        while text.last?.isInvisible == true { text.removeLast() }
        return text
    }

    private static func string(_ text: Text) -> String { String(String.UnicodeScalarView(text)) }
}
