internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing

/// What the cluster remembers of its last migration, so that a `mirror` back to the source does not
/// delete keys that exist only there.
///
/// Stored by `DFOLLOW EXCLUDE`, as words: `!` until a cut-over, and the percent-encoded patterns.
struct MigrationRecord {
    private static let unfinishedWord = "!"

    var exclusions: [String] = []
    var isUnfinished = false

    /// Earlier releases keep none.
    static func load(from client: Martlet) async throws -> MigrationRecord {
        let response: Response
        do {
            response = try await client.insist {
                try await client.command("DFOLLOW", "EXCLUSIONS", isRead: true)
            }
        } catch let error as ClientError where error.message.hasPrefix("unknown ") {
            return MigrationRecord()
        }
        let words = (response.text ?? "").split(separator: " ").map(String.init)
        let patterns = words.filter { $0 != unfinishedWord }.compactMap { word in
            [UInt8](percentEncoded: word).map { String(decoding: $0, as: UTF8.self) }
        }
        return MigrationRecord(exclusions: patterns, isUnfinished: words.contains(unfinishedWord))
    }

    var text: String {
        let patterns = exclusions.map { Array($0.utf8).percentEncoded }
        return ((isUnfinished ? [Self.unfinishedWord] : []) + patterns).joined(separator: " ")
    }
}
