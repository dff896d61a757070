internal import MartletCausality
public import MartletEssentials

// A step of a `CollectionCopy`. On the wire, from feature level 4 on. Never reorder or reuse.
//
//     request   an empty causal context and u8 2, which no `CellQuery` has; u64 number of the copy,
//               varint number of the step, varint number of offers; for each the u64 key and the
//               sized name of its last item, varint count, u64 hash
//     response  u8 7; the sized outline of the version that is being sent; then
//                 for a tree: parts, each a varint: 0 ends them, 1 precedes items (Page+Coding),
//                   n + 2 accepts offer n
//                 for changes: `CellChanges`
//               u8 the next `CopyStage`; a checksum

/// What the next step of a copy brings.
enum CopyStage: Equatable {
    case start
    case tree(CollectionType, isIndex: Bool)
    case changes
    case done

    static let responseMarker: UInt8 = 7
    /// The index is on the wire.
    static let all: [CopyStage] =
        [.start, .changes, .done]
        + CollectionType.allCases.flatMap { [.tree($0, isIndex: false), .tree($0, isIndex: true)] }
}

/// Asks a `CopySource` for its next step.
public struct CopyRequest: Sendable {
    /// Consecutive items that the requester has already.
    struct Offer {
        let lastKey: UInt64
        let lastName: [UInt8]
        let count: Int
        let hash: UInt64
    }

    private static let marker: [UInt8] = {
        var bytes: [UInt8] = []
        CausalContext().encode(into: &bytes)
        return bytes + [2]
    }()

    public let copy: UInt64
    public let step: Int
    var offers: [Offer] = []

    public func encoded() -> [UInt8] {
        var bytes = Self.marker
        bytes.appendLittleEndian(copy)
        bytes.appendVarint(UInt64(step))
        bytes.appendVarint(UInt64(offers.count))
        for offer in offers {
            bytes.appendLittleEndian(offer.lastKey)
            bytes.appendSized(offer.lastName)
            bytes.appendVarint(UInt64(offer.count))
            bytes.appendLittleEndian(offer.hash)
        }
        return bytes
    }
}

extension CopyRequest {
    public init(decoding bytes: [UInt8]) throws(DecodingError) {
        guard bytes.starts(with: Self.marker) else { throw .invalid("request for a copy") }
        var reader = ByteReader(bytes, in: Self.marker.count..<bytes.count)
        try self.init(copy: reader.readLittleEndian(), step: reader.readSize())
        for _ in 0..<(try reader.readCount(max: 1 << 16)) {
            try offers.append(
                Offer(
                    lastKey: reader.readLittleEndian(), lastName: reader.readSized(),
                    count: reader.readSize(), hash: reader.readLittleEndian()))
        }
        try reader.finish()
    }
}
