/// The registers of a HyperLogLog, read from and written as Redis' `HYLL` string.
///
/// The string is "HYLL", an encoding byte, three unused bytes and a cached cardinality of eight,
/// whose highest bit marks it as stale. The dense encoding (0) packs six bits per register, least
/// significant first. The sparse one (1) has runs: `00xxxxxx` and `01xxxxxx xxxxxxxx` of zeros, and
/// `1vvvvvxx` of the value v + 1, each of length x + 1.
public struct HyperLogLog: Sendable, Equatable {
    public static let registerCount = 16_384
    public static let headerSize = 16
    public static let denseSize = headerSize + registerCount * 6 / 8
    private static let magic = Array("HYLL".utf8)

    public private(set) var registers: [UInt8]

    public init() { registers = [UInt8](repeating: 0, count: Self.registerCount) }

    /// Nil if `bytes` is not a valid `HYLL` string.
    public init?(bytes: [UInt8]) {
        guard bytes.count >= Self.headerSize, bytes.starts(with: Self.magic) else { return nil }
        self.init()
        if bytes[4] == 0, bytes.count == Self.denseSize {
            for index in registers.indices {
                let (byte, shift) = (Self.headerSize + index * 6 / 8, index * 6 % 8)
                registers[index] = (bytes[byte] >> shift) & 63
                if shift > 2 { registers[index] |= (bytes[byte + 1] << (8 - shift)) & 63 }
            }
        } else if bytes[4] != 1 || !readSparse(bytes) {
            return nil
        }
    }

    /// Raises a register to `value`, at most 63, and returns whether it was lower.
    public mutating func raise(register index: Int, to value: UInt8) -> Bool {
        guard registers[index] < min(value, 63) else { return false }
        registers[index] = min(value, 63)
        return true
    }

    /// Takes the greater of each register.
    public mutating func merge(_ other: HyperLogLog) {
        for index in registers.indices where other.registers[index] > registers[index] {
            registers[index] = other.registers[index]
        }
    }

    /// The string, with a stale cached cardinality. It is sparse if that fits `sparseSizeMax`.
    public func encoded(sparseSizeMax: Int = 3000) -> [UInt8] {
        if let sparse = sparse(sizeMax: sparseSizeMax) { return sparse }
        var bytes = Self.header(encoding: 0)
        bytes += [UInt8](repeating: 0, count: Self.denseSize - Self.headerSize)
        for (index, value) in registers.enumerated() {
            let (byte, shift) = (Self.headerSize + index * 6 / 8, index * 6 % 8)
            bytes[byte] |= value << shift
            if shift > 2 { bytes[byte + 1] |= value >> (8 - shift) }
        }
        return bytes
    }

    private static func header(encoding: UInt8) -> [UInt8] {
        magic + [encoding, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x80]
    }

    private mutating func readSparse(_ bytes: [UInt8]) -> Bool {
        var (offset, index) = (Self.headerSize, 0)
        while offset < bytes.count {
            let code = bytes[offset]
            offset += 1
            var length = Int(code & (code >= 0x80 ? 3 : 63)) + 1
            if code & 0xC0 == 0x40 {
                guard offset < bytes.count else { return false }
                length = (Int(code & 63) << 8 | Int(bytes[offset])) + 1
                offset += 1
            }
            guard index + length <= Self.registerCount else { return false }
            if code >= 0x80 {
                for place in index..<index + length { registers[place] = (code >> 2 & 31) + 1 }
            }
            index += length
        }
        return index == Self.registerCount
    }

    private func sparse(sizeMax: Int) -> [UInt8]? {
        var bytes = Self.header(encoding: 1)
        var index = 0
        while index < Self.registerCount {
            let value = registers[index]
            guard value <= 32 else { return nil }
            let end = value == 0 ? Self.registerCount : min(index + 4, Self.registerCount)
            var length = 1
            while index + length < end, registers[index + length] == value { length += 1 }
            if value > 0 {
                bytes.append(0x80 | (value - 1) << 2 | UInt8(length - 1))
            } else if length <= 64 {
                bytes.append(UInt8(length - 1))
            } else {
                bytes += [0x40 | UInt8((length - 1) >> 8), UInt8((length - 1) & 0xFF)]
            }
            guard bytes.count <= sizeMax else { return nil }
            index += length
        }
        return bytes
    }
}
