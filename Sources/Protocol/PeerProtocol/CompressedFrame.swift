public import MartletEssentials
internal import MartletHashing

/// A frame's payload in compressed form. It is sent only between regions.
///
/// On the wire, as the payload of a frame. Never reuse a codec's number.
///
///     u8   codec, in the place of the protocol version
///     u32  size of the original payload (little endian)
///     …    an LZ4 block or a zstd frame
public struct CompressedFrame: Sendable, Equatable {
    public enum Codec: UInt8, CaseIterable, Sendable {
        case lz4 = 0x81
        case zstd = 0x82
    }

    /// Larger payloads are sent as they are. This bounds the memory that a small frame can claim,
    /// and the time that a loop spends on one.
    public static let originalSizeMax = 4 << 20
    /// The bytes of a frame before its payload.
    public static let prefixSize = PeerFrameWriter.prefixSize
    /// The bytes of this payload before `bytes`.
    public static let headerSize = 1 + 4

    public let codec: Codec
    public let originalSize: Int
    public let bytes: [UInt8]

    /// - Precondition: `originalSize` is 1 to `originalSizeMax`.
    public init(_ codec: Codec, originalSize: Int, bytes: [UInt8]) {
        invariant((1...Self.originalSizeMax).contains(originalSize), "size \(originalSize)")
        (self.codec, self.originalSize, self.bytes) = (codec, originalSize, bytes)
    }

    @inlinable
    public static func isCompressed(_ payload: [UInt8]) -> Bool { payload.first ?? 0 > 0x80 }

    public init(payload: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(payload)
        guard let codec = Codec(rawValue: try reader.readByte()) else { throw .invalid("codec") }
        let size: UInt32 = try reader.readLittleEndian()
        guard (1...Self.originalSizeMax).contains(Int(size)) else {
            throw .invalid("size of a compressed frame")
        }
        self.init(codec, originalSize: Int(size), bytes: Array(payload[Self.headerSize...]))
    }

    /// With its length and checksum.
    public var frame: [UInt8] {
        var payload = [codec.rawValue]
        payload.appendLittleEndian(UInt32(originalSize))
        payload += bytes
        var prefix: [UInt8] = []
        prefix.appendLittleEndian(UInt32(payload.count))
        prefix.appendLittleEndian(xxh3(payload))
        return prefix + payload
    }
}
