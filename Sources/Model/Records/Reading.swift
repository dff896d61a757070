public import MartletEssentials

/// What records are read for: comes back with what was found.
public struct ReadToken: Hashable, Sendable {
    /// Where they are read from.
    public let family: Family
    /// Given by whoever reads in this family.
    public let number: UInt64

    public init(_ family: Family, _ number: UInt64) {
        self.family = family
        self.number = number
    }
}

/// What was found under the keys of a read.
public enum ReadOutcome: Sendable {
    /// In the order of the keys; nil where there is nothing.
    case values(InlineFirst<[UInt8]?>)
    /// The storage cannot read one of the records, or its bytes are not what was written.
    case unreadable
    /// Too many reads wait for the disk.
    case overloaded

    /// What a read of one key has found.
    public static func value(_ value: [UInt8]?) -> ReadOutcome {
        var values = InlineFirst<[UInt8]?>()
        values.append(value)
        return .values(values)
    }
}

/// A record, as storage holds it.
public struct Record: Sendable, Equatable {
    public let key: [UInt8]
    public let value: [UInt8]

    public init(key: [UInt8], value: [UInt8]) {
        self.key = key
        self.value = value
    }
}

/// How far one scan may go before it hands back to its caller.
public struct ScanLimits: Equatable, Sendable {
    public var entriesMax: Int
    /// Bytes of keys and values together; the entry that reaches it is still visited.
    public var bytesMax: Int
    public var cells: Cells

    /// What a scan of objects does about the cell records of large collections.
    public enum Cells: Sendable {
        /// It visits only heads.
        case skipped
        case visited
        /// It visits only heads, and reports one whose cells do not match it as an empty record.
        case verified
    }

    public init(entriesMax: Int, bytesMax: Int, cells: Cells = .skipped) {
        self.entriesMax = entriesMax
        self.bytesMax = bytesMax
        self.cells = cells
    }

    /// Whether the next entry is one too many.
    public var isSpent: Bool { entriesMax <= 0 || bytesMax <= 0 }

    /// An entry of so many bytes was visited.
    public mutating func spend(_ bytes: Int) {
        entriesMax -= 1
        bytesMax -= bytes
    }

    public static let unlimited = ScanLimits(entriesMax: .max, bytesMax: .max)
    public static let everyRecord = ScanLimits(entriesMax: .max, bytesMax: .max, cells: .visited)
}

/// What a scan has found.
public enum ScanOutcome: Sendable {
    /// - Parameter next: the key to go on from; nil at the end of the range.
    case chunk([Record], next: [UInt8]?)
    case unreadable
    /// Too many reads wait for the disk.
    case overloaded
}

extension ReadOutcome {
    /// Bytes of all records.
    public var size: Int {
        guard case .values(let values) = self else { return 0 }
        return values.reduce(0) { $0 + ($1?.count ?? 0) }
    }
}

/// Where a scan goes on after a record.
public enum ScanStep: Sendable {
    case next
    /// To the first record at or after this later key.
    case seek([UInt8])
    case stop
}
