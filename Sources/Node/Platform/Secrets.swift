/// How all programs read secrets, and keep them out of error messages.
public enum Secrets {
    /// The first line of a file; empty if the file is.
    public static func read(file path: String) throws(PlatformError) -> String {
        try TextFile.lines(at: path).first ?? ""
    }

    /// The value of an environment variable without the line end that `echo` leaves in it.
    public static func trimmed(_ value: String) -> String {
        var scalars = value.unicodeScalars
        while scalars.last == "\n" || scalars.last == "\r" { scalars.removeLast() }
        return String(scalars)
    }

    /// A client tool's password: from `file`, else `MARTLET_PASSWORD`, else the file that
    /// `MARTLET_PASSWORD_FILE` names.
    public static func clientPassword(
        file: String? = nil, variable: String? = ProgramEnvironment.all["MARTLET_PASSWORD"],
        fileVariable: String? = ProgramEnvironment.all["MARTLET_PASSWORD_FILE"]
    ) throws(PlatformError) -> String? {
        if let file { return try read(file: file) }
        let password = variable.map(trimmed)
        guard password?.isEmpty ?? true, let path = fileVariable.map(trimmed), !path.isEmpty else {
            return password
        }
        return try read(file: path)
    }

    /// A client tool's ACL user: `option`, else `MARTLET_USER`; nil for the default user.
    public static func clientUser(
        _ option: String?, variable: String? = ProgramEnvironment.all["MARTLET_USER"]
    ) -> String? {
        (option ?? variable.map(trimmed)).flatMap { $0.isEmpty ? nil : $0 }
    }

    /// What a secret has that an editor does not show, as a predicate; nil if nothing.
    public static func hiddenCharacter(in text: String) -> String? {
        let scalars = text.unicodeScalars
        if scalars.first == " " || scalars.last == " " { return "begins or ends with a space" }
        return scalars.first { $0 != " " && $0.isInvisible }.map {
            "includes the invisible character \($0.notation)"
        }
    }

    private static let markers = [
        "password", "passwd", "requirepass", "secret", "masterauth", "file-pass",
    ]

    /// `text` without what looks like a secret: the credentials of a URL, and everything after a
    /// word such as `password` that one of `separators` follows.
    public static func redacted(_ text: String, separators: String = "=: \t\"'\u{A0}") -> String {
        var bytes = Array(text.utf8)
        if let scheme = bytes.indices.first(where: { bytes[$0...].starts(with: "://".utf8) }),
            let at = bytes.lastIndex(of: UInt8(ascii: "@")), at > scheme
        {
            bytes.replaceSubrange((scheme + 3)..<at, with: "***".utf8)
        }
        let lowercased = bytes.map { 0x41...0x5A ~= $0 ? $0 + 0x20 : $0 }
        for start in lowercased.indices {
            for marker in markers where lowercased[start...].starts(with: marker.utf8) {
                let end = start + marker.utf8.count
                let rest = String(decoding: bytes[end...].prefix(4), as: UTF8.self).unicodeScalars
                guard let next = rest.first, separators.unicodeScalars.contains(next) else {
                    continue
                }
                let before = String(decoding: bytes[..<end], as: UTF8.self)
                let isQuoted = !before.count { $0 == "'" }.isMultiple(of: 2)
                return before + "\(next)***" + (isQuoted ? "'" : "")
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}

extension Unicode.Scalar {
    /// Whether an editor shows it as a space or not at all.
    public var isInvisible: Bool {
        properties.isWhitespace || [.control, .format].contains(properties.generalCategory)
    }

    /// Such as `U+00A0`.
    public var notation: String {
        let digits = String(value, radix: 16, uppercase: true)
        return "U+" + String(repeating: "0", count: max(0, 4 - digits.count)) + digits
    }
}
