internal import MartletEssentials

/// What an import or export left out: counts by reason, each with the first few names.
struct Omissions {
    private struct Group {
        var count = 0
        var names: [[UInt8]] = []
    }

    private static let reasonsMax = 200
    private static let namesMax = 20
    private static let nameSizeMax = 200

    private var groups: [String: Group] = [:]
    /// Whether something is missing that the user did not exclude.
    private(set) var isPartial = false

    mutating func note(_ reason: String, name: [UInt8], isIntended: Bool = false) {
        isPartial = isPartial || !isIntended
        let hasRoom = groups.count < Self.reasonsMax || groups[reason] != nil
        let reason = hasRoom ? reason : "other reasons"
        var group = groups.removeValue(forKey: reason) ?? Group()
        group.count += 1
        let name = Array(name.prefix(Self.nameSizeMax))
        if group.names.count < Self.namesMax, !group.names.contains(name) {
            group.names.append(name)
        }
        groups[reason] = group
    }

    mutating func note(_ gap: DumpedKey.Gap, of key: [UInt8], isLeftOut: Bool = false) {
        switch gap {
        case .nothing: break
        case .siblings: note("siblings other than the one that GET returns", name: key)
        case .concurrentWrites where isLeftOut:
            note("large list that changed during its export", name: key)
        case .concurrentWrites:
            note("some writes to a large collection during its export", name: key)
        }
    }

    private var sorted: [(key: String, value: Group)] { groups.sorted { $0.key < $1.key } }

    /// One line per reason.
    var lines: [String] {
        sorted.map { reason, group in
            let names = group.names.map { "'\(String(decoding: $0, as: UTF8.self))'" }
            let more = names.count == Self.namesMax && group.count > names.count ? ["..."] : []
            return "Skipped \(group.count): \(reason): \((names + more).joined(separator: ", "))"
                .printable
        }
    }

    var json: JSON {
        .array(
            sorted.map { reason, group in
                [
                    "reason": .string(reason), "count": .integer(group.count),
                    "names": .array(group.names.map { .string($0.percentEncoded) }),
                ]
            })
    }
}
