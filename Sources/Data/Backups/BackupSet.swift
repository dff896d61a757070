/// The backups that the members of one cluster made together, under one name and one topology.
public struct BackupSet: Equatable, Sendable {
    /// The note of one of its parts; nil if no part has a readable one.
    public let note: BackupNote?
    /// Everything found of it. A member has several parts here if its folder was copied.
    public internal(set) var found: [BackupPart]

    init(_ part: BackupPart) {
        note = part.note
        found = [part]
    }

    public var name: String? { note?.name }

    /// The members at the time of the backup, whatever they are now.
    public var members: [Int] {
        Set(found.flatMap { ($0.note?.members ?? []) + [$0.node].compactMap(\.self) }).sorted()
    }

    /// The part to use for a member: an intact one if any, preferably from its own folder.
    public func part(of node: Int) -> BackupPart? {
        func rank(_ part: BackupPart) -> Int {
            (part.damage == nil ? 0 : 2) + (part.folder == BackupPart.folder(ofNode: node) ? 0 : 1)
        }
        return found.filter { $0.node == node }.min { rank($0) < rank($1) }
    }

    /// At most one for each member, by member number.
    public var intactParts: [BackupPart] {
        members.compactMap(part(of:)).filter { $0.damage == nil }
    }

    /// Whether it has failed or is still being made. Nobody was told that it exists.
    public var isPending: Bool { found.allSatisfy(\.isPending) }

    /// Why it is not complete; nil if every member has an intact part.
    public var defect: String? {
        guard !isPending else { return "\(title) was not finished, or is still in progress" }
        guard note != nil else {
            let part = found[0]
            return "\(title) is incomplete: \(part.damage ?? "")"
        }
        var reasons: [String] = []
        let missing = members.filter { part(of: $0) == nil }
        if !missing.isEmpty {
            reasons.append(
                "lacks the part of node " + missing.map(String.init).joined(separator: ", "))
        }
        for part in members.compactMap(part(of:)) {
            if let damage = part.damage {
                reasons.append("is corrupt in \(part.folder): \(damage)")
            }
        }
        return reasons.isEmpty ? nil : "\(title) " + reasons.joined(separator: " and ")
    }

    /// What messages call it.
    public var title: String {
        name.map { "backup '\($0)'" } ?? "backup number \(found[0].number) of \(found[0].folder)"
    }

    /// When its last part was made.
    public var time: Int { found.map(\.time).max() ?? 0 }

    /// Of the member that held the most; nil if unknown.
    public var keys: Int? { found.compactMap(\.note?.keys).max() }

    func number(in folder: String) -> Int? { found.first { $0.folder == folder }?.number }
}
