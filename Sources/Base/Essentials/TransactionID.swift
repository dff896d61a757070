/// Names one attempt of a transaction. It is never used again.
public struct TransactionID: Hashable, Comparable, Sendable {
    /// The node that runs the transaction for its client.
    public let driver: NodeNumber
    /// Drawn at random by each event loop of each run of the driver.
    public let run: UInt64
    public var serial: UInt64

    public init(driver: NodeNumber, run: UInt64, serial: UInt64) {
        self.driver = driver
        self.run = run
        self.serial = serial
    }

    private static let linearizableBit: UInt64 = 1 << 62

    /// Whether it uses linearizable keys, so that its decision is linearizable too.
    public var isLinearizable: Bool {
        get { serial & Self.linearizableBit != 0 }
        set { serial = newValue ? serial | Self.linearizableBit : serial & ~Self.linearizableBit }
    }

    private static let intentsBit: UInt64 = 1 << 61
    private static let slotShift: UInt64 = 47

    /// From feature level 4 on: the hash slot that holds its decision.
    public var decisionSlot: UInt16? {
        get { usesIntents ? UInt16(serial >> Self.slotShift & 0x3FFF) : nil }
        set {
            serial &= ~(Self.intentsBit | 0x3FFF << Self.slotShift)
            if let newValue { serial |= Self.intentsBit | UInt64(newValue) << Self.slotShift }
        }
    }

    private static let regionShift: UInt64 = 43

    /// The number of the region whose replicas hold its decision; 0 if all regions do.
    public var decisionRegion: UInt8 {
        get { usesIntents ? UInt8(serial >> Self.regionShift & 15) : 0 }
        set { serial = serial & ~(15 << Self.regionShift) | UInt64(newValue) << Self.regionShift }
    }

    /// Whether replicas store its prepared writes. Otherwise its commit record holds them all.
    public var usesIntents: Bool { serial & Self.intentsBit != 0 }

    /// The keys in the system database that hold linearizable decisions begin with this.
    public static let linearizableDecisions = Array("logged-".utf8)
    /// Those of one region's decisions begin with this, and then a byte with the region's number.
    public static let regionalDecisions = Array("region-".utf8)

    public static func < (left: Self, right: Self) -> Bool {
        (left.driver, left.run, left.serial) < (right.driver, right.run, right.serial)
    }

    /// On disk and on the wire.
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(driver.rawValue)
        bytes.appendLittleEndian(run)
        bytes.appendVarint(serial)
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        driver = NodeNumber(rawValue: try reader.readLittleEndian())
        run = try reader.readLittleEndian()
        serial = try reader.readVarint()
    }
}
