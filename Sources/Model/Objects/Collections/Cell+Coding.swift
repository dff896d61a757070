internal import MartletCausality
internal import MartletEssentials

// The body of a cell. On disk and on the wire. Never reorder or reuse. It refers to nothing outside
// itself, so the same bytes stand in a head record, a cell record, a patch and memory.
//
//     varint   number of entries << 1
//       …      event                                          } per entry,
//       u8     kind: 0 assignment, 1 increment, 2 TTL,        } ascending by dot and kind;
//              3 assignment with marks, 4 removal,            } 3 sorts as 0, and 5 as 2
//              5 TTL with a span (both from feature level 5)  }
//       …      kind 0: payload
//              kind 1: payload, run, u64 basis                  (hashes and sorted sets)
//              kind 2: varint ms since 1970 or 0, u64 subject   (hashes)
//              kind 3: payload, varint count, each dot and run  (hashes and sorted sets)
//              kind 4: varint count, each dot and run           (hashes and sorted sets)
//              kind 5: as kind 2, and a span (Object+Coding)    (hashes)
//
//     dot      u64 actor, varint counter
//     event    dot, u64 timestamp
//     payload  hash and document: varint order, sized value. Set: varint order. Sorted set: f64
//              score. Other types: sized value
//     run      varint start, then the sum. Hash: u8 kind and amount (CounterMark+Coding). Sorted
//              set: f64
//
// Fixed-width numbers are little endian.

extension Cell {
    /// Decodes an item of a table, which was validated when it was added.
    init(_ item: PackedItem, type: CollectionType) {
        self.init(name: Array(item.name), key: item.key)
        var reader = ByteReader(item.bytes, in: item.payloadRange)
        do {
            try readEntries(type, from: &reader, within: nil)
        } catch {
            fatalError("a cell in memory cannot be decoded: \(error)")
        }
    }

    /// - Parameter context: must contain every dot; nil if that was checked before.
    mutating func readEntries(
        _ type: CollectionType, from reader: inout ByteReader, within context: CausalContext?
    ) throws(DecodingError) {
        let header = try reader.readCount()
        guard header > 0, header & 1 == 0 else { throw .invalid("cell header") }
        for _ in 0..<header >> 1 {
            let entry = try CellEntry(type, from: &reader, within: context)
            guard entries.last?.precedes(entry) ?? true else {
                throw .invalid("order of cell entries")
            }
            entries.append(entry)
        }
    }
}

extension PackedItems {
    /// A cell without entries gets an empty payload, which stands for its removal.
    mutating func append(_ cell: Cell, type: CollectionType) {
        let name = cell.name
        append(key: cell.key, name: name.span) { bytes in
            guard !cell.entries.isEmpty else { return }
            bytes.appendVarint(UInt64(cell.entries.count) << 1)
            cell.entries.forEach { $0.encode(type, into: &bytes) }
        }
    }
}

/// A cell that holds one assignment, as nearly all do. It is read without an allocation.
struct PlainCell {
    let event: WriteEvent
    private(set) var order: UInt64 = 0
    private(set) var score: Double = 0
    /// Where the value lies in the reader's buffer.
    private(set) var value = 0..<0

    /// Nil, without moving the reader, for any other cell.
    init?(
        _ type: CollectionType, from reader: inout ByteReader, within context: CausalContext?
    ) throws(DecodingError) {
        var ahead = reader
        guard try ahead.readByte() == 1 << 1 else { return nil }
        event = try WriteEvent(from: &ahead, within: context)
        guard try ahead.readByte() == 0 else { return nil }
        if type.hasInsertionOrder { order = try ahead.readVarint() }
        if type == .sortedSet {
            score = Double(bitPattern: try ahead.readLittleEndian())
        } else if type != .set {
            let size = try ahead.readCount()
            value = ahead.offset..<ahead.offset + size
            try ahead.skip(size)
        }
        guard order <= CellTable.orderLimit else { throw .invalid("insertion order") }
        guard !score.isNaN else { throw .invalid("score") }
        reader = ahead
    }

    init?(_ item: PackedItem, type: CollectionType) {
        var reader = ByteReader(item.bytes, in: item.payloadRange)
        // Only the empty body of a removed cell fails: others were checked when they arrived.
        try? self.init(type, from: &reader, within: nil)
    }
}

extension PackedItem {
    /// The timestamp of a cell that has only one removal's marks, read without an allocation.
    var loneRemovalStamp: Timestamp? {
        var reader = ByteReader(bytes, in: payloadRange)
        guard (try? reader.readByte()) == 1 << 1,
            let event = try? WriteEvent(from: &reader, within: nil), (try? reader.readByte()) == 4
        else { return nil }
        return event.stamp
    }
}

extension CellEntry {
    private static let (kindWithMarks, kindWithSpan): (UInt8, UInt8) = (3, 5)

    fileprivate func encode(_ type: CollectionType, into output: inout [UInt8]) {
        event.encode(into: &output)
        output.append(
            isValue && !marks.isEmpty
                ? Self.kindWithMarks : span.isImplicit ? kind : Self.kindWithSpan)
        if isContent {
            if type.hasInsertionOrder { output.appendVarint(order) }
            if type == .sortedSet {
                output.appendLittleEndian(score.bitPattern)
            } else if type != .set {
                output.appendSized(bytes)
            }
        }
        switch role {
        case .value(let marks), .removal(let marks):
            if !marks.isEmpty { output.appendVarint(UInt64(marks.count)) }
            for mark in marks {
                output.appendLittleEndian(mark.dot.actor.rawValue)
                output.appendVarint(mark.dot.counter)
                mark.run.encode(type, into: &output)
            }
        case .increment(let run, let basis):
            run.encode(type, into: &output)
            output.appendLittleEndian(basis)
        case .expiry(let deadlineMs, let subject, let span):
            output.appendVarint(deadlineMs ?? 0)
            output.appendLittleEndian(subject)
            if !span.isImplicit { span.encode(of: stamp, deadlineMs: deadlineMs, into: &output) }
        }
    }

    fileprivate init(
        _ type: CollectionType, from reader: inout ByteReader, within context: CausalContext?
    ) throws(DecodingError) {
        let event = try WriteEvent(from: &reader, within: context)
        self.init(dot: event.dot, stamp: event.stamp, role: .value([]))
        let kind = try reader.readByte()
        let hasNumbers = type == .hash || type == .sortedSet
        switch kind {
        case 0: try readPayload(type, from: &reader)
        case 1 where hasNumbers:
            try readPayload(type, from: &reader)
            let run = try Run(type, from: &reader, upTo: dot)
            role = .increment(run, basis: try reader.readLittleEndian())
        case 2 where type == .hash, Self.kindWithSpan where type == .hash:
            let deadlineMs = try reader.readVarint()
            guard deadlineMs <= UInt64(Int64.max) else { throw .invalid("TTL of a field") }
            let subject: UInt64 = try reader.readLittleEndian()
            let ms = deadlineMs == 0 ? nil : deadlineMs
            let span = kind == 2 ? .implicit : try TTLSpan(of: stamp, deadlineMs: ms, from: &reader)
            role = .expiry(deadlineMs: ms, subject: subject, span: span)
        case Self.kindWithMarks where hasNumbers:
            try readPayload(type, from: &reader)
            role = .value(try Self.readMarks(type, from: &reader))
        case 4 where hasNumbers: role = .removal(try Self.readMarks(type, from: &reader))
        default: throw .invalid("kind of a cell entry")
        }
    }

    private static func readMarks(
        _ type: CollectionType, from reader: inout ByteReader
    ) throws(DecodingError) -> [RunMark] {
        var marks: [RunMark] = []
        for _ in 0..<(try reader.readCount(max: Cell.marksMax)) {
            let actor = Actor(rawValue: try reader.readLittleEndian())
            let dot = Dot(actor: actor, counter: try reader.readVarint())
            guard marks.last.map({ $0.dot.actor < actor }) ?? true else {
                throw .invalid("order of marks")
            }
            marks.append(RunMark(dot: dot, run: try Run(type, from: &reader, upTo: dot)))
        }
        guard !marks.isEmpty else { throw .invalid("number of marks") }
        return marks
    }

    private mutating func readPayload(
        _ type: CollectionType, from reader: inout ByteReader
    ) throws(DecodingError) {
        if type.hasInsertionOrder { order = try reader.readVarint() }
        if type == .sortedSet {
            score = Double(bitPattern: try reader.readLittleEndian())
        } else if type != .set {
            bytes = try reader.readSized()
        }
        guard order <= CellTable.orderLimit else { throw .invalid("insertion order") }
        guard !score.isNaN else { throw .invalid("score") }
    }
}

extension Run {
    fileprivate func encode(_ type: CollectionType, into bytes: inout [UInt8]) {
        bytes.appendVarint(start)
        guard type == .hash else { return bytes.appendLittleEndian(score.bitPattern) }
        bytes.append(amount.kind)
        amount.encode(into: &bytes)
    }

    fileprivate init(
        _ type: CollectionType, from reader: inout ByteReader, upTo dot: Dot
    ) throws(DecodingError) {
        self.init(start: try reader.readVarint())
        if type == .hash {
            amount = try Amount(kind: try reader.readByte(), from: &reader)
        } else {
            score = Double(bitPattern: try reader.readLittleEndian())
        }
        guard start > 0, start <= dot.counter, score.isFinite else {
            throw .invalid("run of increments")
        }
    }
}

extension WriteEvent {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(dot.actor.rawValue)
        bytes.appendVarint(dot.counter)
        bytes.appendLittleEndian(stamp.rawValue)
    }

    init(
        from reader: inout ByteReader, within context: CausalContext?
    ) throws(DecodingError) {
        let actor = Actor(rawValue: try reader.readLittleEndian())
        let dot = Dot(actor: actor, counter: try reader.readVarint())
        guard dot.counter > 0, context?.contains(dot) ?? true else {
            throw .invalid("dot of an element")
        }
        self.init(dot: dot, stamp: Timestamp(rawValue: try reader.readLittleEndian()))
    }
}
