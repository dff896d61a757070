public import MartletEssentials

// On disk and on the wire. Never reorder or reuse.
//
//     varint   number of entries
//       u64    actor (little endian), ascending            } per entry
//       varint counter, at least 1                         }
//     varint   number of exceptions
//       u64    actor                                       } per exception,
//       varint counter, at least 2 past the actor's entry  } ascending
//
// From feature level 4 on, an exception with a counter above 2^62 is a floor of retired actors.
// Only the context of a key that has held a collection has one.

extension CausalContext {
    /// More actors than this are refused on decoding: far past what pruning leaves.
    public static let actorsDecodedMax = 4096
    /// A key does not take that many writes, and one more can always be counted.
    static let counterDecodedMax: UInt64 = 1 << 62

    public func encode(into bytes: inout [UInt8]) {
        let sizeMax = 2 * UInt64.varintSizeMax + entries.count * (8 + UInt64.varintSizeMax)
        bytes.append(addingCapacity: sizeMax) { output in
            output.appendVarint(UInt64(entries.count))
            for index in entries.indices {
                output.appendLittleEndian(entries[index].actor.rawValue)
                output.appendVarint(entries[index].counter)
            }
            output.appendVarint(UInt64(exceptions.count))
        }
        for dot in exceptions {
            bytes.appendLittleEndian(dot.actor.rawValue)
            bytes.appendVarint(dot.counter)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        self.init()
        let entryCount = try reader.readCount(max: Self.actorsDecodedMax)
        var decoded = InlineFirst<Prefix>()
        for _ in 0..<entryCount {
            let actor = Actor(rawValue: try reader.readLittleEndian())
            let counter = try reader.readVarint()
            guard 0 < counter, counter <= Self.counterDecodedMax,
                decoded.last.map({ $0.actor < actor }) ?? true
            else {
                throw .invalid("causal context entry")
            }
            decoded.append(Prefix(actor: actor, counter: counter))
        }
        self.init(entries: decoded)
        let exceptionCount = try reader.readCount(max: Self.actorsDecodedMax)
        var last: Dot?
        // Both lists are in the order of actors.
        var place = 0
        for _ in 0..<exceptionCount {
            let actor = Actor(rawValue: try reader.readLittleEndian())
            let dot = Dot(actor: actor, counter: try reader.readVarint())
            while place < entries.count, entries[place].actor < actor { place += 1 }
            let isThere = place < entries.count && entries[place].actor == actor
            let reached = isThere ? entries[place].counter : 0
            guard dot.counter > reached, dot.counter - reached >= 2,
                dot.counter < 2 * Self.floorBase, last.map({ $0 < dot }) ?? true
            else { throw .invalid("causal context exception") }
            guard
                !dot.isFloor
                    || last?.actor.node != actor.node && actor.node != Actor.log.node
                        && !entries.contains(where: { dot.retires($0.actor) })
            else { throw .invalid("floor of a causal context") }
            appendException(dot, past: reached)
            last = dot
        }
    }
}
