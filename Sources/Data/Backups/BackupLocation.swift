/// Where backups are kept.
///
/// It never names a host. Only a node's own settings choose the endpoint.
public enum BackupLocation: Equatable, Sendable {
    case directory(String)
    /// The prefix is empty or ends with a slash.
    case bucket(String, prefix: String)
    /// Hard links in each member's data directory, from feature level 6 on.
    case snapshots

    public static let rule =
        "an absolute path, or s3://BUCKET/PREFIX with letters, digits and . - _ /"
    public static let snapshotsName = "snapshots"
    private static let scheme = "s3://"

    public static func isBucket(_ text: String) -> Bool { text.hasPrefix(scheme) }

    /// Nil unless it follows the `rule`.
    public init?(_ text: String) {
        guard Self.isBucket(text) else {
            guard text.hasPrefix("/") || text == Self.snapshotsName, !text.utf8.contains(0) else {
                return nil
            }
            self = text == Self.snapshotsName ? .snapshots : .directory(text)
            return
        }
        let names = text.dropFirst(Self.scheme.count).split(separator: "/").map(String.init)
        guard let bucket = names.first, names.allSatisfy(Self.isPlain) else { return nil }
        self = .bucket(bucket, prefix: names.dropFirst().map { $0 + "/" }.joined())
    }

    /// Whether it is one component of a path or a URL, and needs no escaping in either.
    public static func isPlain(_ name: String) -> Bool {
        name.contains { $0 != "." }
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || ".-_".contains($0)) }
    }
}
