package import MartletAntiEntropy
internal import MartletInjection
package import MartletObjects
package import MartletPlacement
package import MartletRecords

/// What a record of the objects family is, by its name. Switch over it exhaustively, so that a new
/// kind makes the compiler list every place that has to handle it.
enum RecordKind {
    case head(ObjectKey)
    /// Malformed, or a cell, which scans skip.
    case unknown

    init(of name: [UInt8]) { self = (try? RecordKey.parseHead(name)).map(Self.head) ?? .unknown }
}

extension Record {
    /// Ends the result of a scan with verified cells that has skipped corrupt blocks.
    package static var skippedBlocks: Record { Record(key: [], value: []) }

    /// Nil for a record that is not an object's head.
    var objectKey: ObjectKey? {
        switch RecordKind(of: key) {
        case .head(let key): key
        case .unknown: nil
        }
    }
}

/// A half-open range of record keys.
struct KeyRange: Sendable, Equatable {
    let from: [UInt8]
    let to: [UInt8]
}

extension Object {
    /// The key's Merkle digest; never `.none`.
    package func digest(at position: Position) -> KeyMark {
        digest(at: position, fingerprint: lastingFingerprint ^ versions.fingerprint)
    }

    func digest(at position: Position, fingerprint: UInt64) -> KeyMark {
        let mixed = (fingerprint ^ position.rawValue) &* 0x9E37_79B9_7F4A_7C15
        var isTombstone = lifetime == .over
        if injected(.purgesLiveCollections), needsCollections { isTombstone = true }
        return KeyMark(value: (mixed ^ mixed >> 32) | 1, isTombstone: isTombstone)
    }

    /// `.none` for a corrupt record.
    package static func digest(of record: Record) -> KeyMark {
        guard let object = try? Object(head: record.value) else { return .none }
        return object.digest(at: RecordKey.position(of: record.key))
    }
}
