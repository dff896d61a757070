internal import MartletCausality
internal import MartletEssentials

// The collections of a head record. On disk and on the wire. Never reorder or reuse.
//
//     u8       flags: 1 found expired. 2 is reserved for a head whose cells are separate records
//     varint   number of tables, ascending by type
//       u8     type: 1 hash, 2 set, 3 sorted set, 4 list, 5 HyperLogLog
//       varint number of type entries, ascending by dot; each an event
//       varint number of cells, ascending by (XXH3-64 of the name, name); in a list by name
//         …    name (varint length, bytes), then the cell
//
// A cell refers to nothing outside itself, so it can also be the value of a record:
//
//     varint   number of entries << 1. The low bit is reserved for a version vector, which a cell
//              inside a head never has
//       …      event                                          } per entry,
//       u8     kind: 0 assignment, 1 increment, 2 TTL,        } ascending by dot and kind;
//              3 assignment with marks                        } 3 sorts as 0
//       …      kind 0: payload
//              kind 1: payload, run, u64 basis                  (hashes and sorted sets)
//              kind 2: varint ms since 1970 or 0, u64 subject   (hashes)
//              kind 3: payload, varint count, each dot and run  (hashes and sorted sets)
//
//     dot      u64 actor, varint counter
//     event    dot, u64 timestamp
//     payload  hash: varint order, sized value. Set: varint order. Sorted set: f64 score.
//              List and HyperLogLog: sized value
//     run      varint start, then the sum. Hash: u8 kind and amount (CounterMark+Coding). Sorted
//              set: f64
//
// Fixed-width numbers are little endian.

extension Collections {
    func encode(into bytes: inout [UInt8]) {
        bytes.append(isExpired ? 1 : 0)
        bytes.appendVarint(UInt64(tables.count))
        for table in tables {
            bytes.append(table.type.rawValue)
            bytes.appendVarint(UInt64(table.typeEntries.count))
            for event in table.typeEntries { event.encode(into: &bytes) }
            bytes.appendVarint(UInt64(table.cells.count))
            for cell in table.cells {
                bytes.appendSized(cell.name)
                bytes.appendVarint(UInt64(cell.entries.count) << 1)
                cell.entries.forEach { $0.encode(table.type, into: &bytes) }
            }
        }
    }

    init(from reader: inout ByteReader, within context: CausalContext) throws(DecodingError) {
        self.init()
        let flags = try reader.readByte()
        guard flags <= 1 else { throw .invalid("collection flags") }
        guard !context.isEmpty else { throw .invalid("collection without a context") }
        isExpired = flags == 1
        for _ in 0..<(try reader.readCount(max: CollectionType.allCases.count)) {
            guard let type = CollectionType(rawValue: try reader.readByte()),
                tables.last.map({ $0.type.rawValue < type.rawValue }) ?? true
            else { throw .invalid("collection type") }
            var events: [WriteEvent] = []
            for _ in 0..<(try reader.readCount()) {
                let event = try WriteEvent(from: &reader, within: context)
                guard events.last.map({ $0.dot < event.dot }) ?? true else {
                    throw .invalid("order of type entries")
                }
                events.append(event)
            }
            var cells: [Cell] = []
            for _ in 0..<(try reader.readCount()) {
                let cell = try Cell(type, from: &reader, within: context)
                guard cells.last?.precedes(cell) ?? true else { throw .invalid("order of cells") }
                cells.append(cell)
            }
            guard !events.isEmpty || !cells.isEmpty else { throw .invalid("empty collection") }
            tables.append(CellTable(type, typeEntries: events, cells: cells))
        }
    }
}

extension Cell {
    fileprivate init(
        _ type: CollectionType, from reader: inout ByteReader, within context: CausalContext
    ) throws(DecodingError) {
        self.init(name: try reader.readSized(), type: type)
        guard type != .list || ListPosition.isValid(name), type != .hyperLogLog || name.isEmpty
        else { throw .invalid("cell name") }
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

extension CellEntry {
    private static let kindWithMarks: UInt8 = 3

    fileprivate func encode(_ type: CollectionType, into output: inout [UInt8]) {
        WriteEvent(dot: dot, stamp: stamp).encode(into: &output)
        output.append(marks.isEmpty ? kind : Self.kindWithMarks)
        if !isExpiry {
            if type == .hash || type == .set { output.appendVarint(order) }
            if type == .sortedSet {
                output.appendLittleEndian(score.bitPattern)
            } else if type != .set {
                output.appendSized(bytes)
            }
        }
        switch role {
        case .value(let marks):
            if !marks.isEmpty { output.appendVarint(UInt64(marks.count)) }
            for mark in marks {
                output.appendLittleEndian(mark.dot.actor.rawValue)
                output.appendVarint(mark.dot.counter)
                mark.run.encode(type, into: &output)
            }
        case .increment(let run, let basis):
            run.encode(type, into: &output)
            output.appendLittleEndian(basis)
        case .expiry(let deadlineMs, let subject):
            output.appendVarint(deadlineMs ?? 0)
            output.appendLittleEndian(subject)
        }
    }

    fileprivate init(
        _ type: CollectionType, from reader: inout ByteReader, within context: CausalContext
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
        case 2 where type == .hash:
            let deadlineMs = try reader.readVarint()
            guard deadlineMs <= UInt64(Int64.max) else { throw .invalid("TTL of a field") }
            let subject: UInt64 = try reader.readLittleEndian()
            role = .expiry(deadlineMs: deadlineMs == 0 ? nil : deadlineMs, subject: subject)
        case Self.kindWithMarks where hasNumbers:
            try readPayload(type, from: &reader)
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
            role = .value(marks)
        default: throw .invalid("kind of a cell entry")
        }
    }

    private mutating func readPayload(
        _ type: CollectionType, from reader: inout ByteReader
    ) throws(DecodingError) {
        if type == .hash || type == .set { order = try reader.readVarint() }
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
    fileprivate func encode(into bytes: inout [UInt8]) {
        bytes.appendLittleEndian(dot.actor.rawValue)
        bytes.appendVarint(dot.counter)
        bytes.appendLittleEndian(stamp.rawValue)
    }

    fileprivate init(
        from reader: inout ByteReader, within context: CausalContext
    ) throws(DecodingError) {
        let actor = Actor(rawValue: try reader.readLittleEndian())
        let dot = Dot(actor: actor, counter: try reader.readVarint())
        guard dot.counter > 0, context.contains(dot) else { throw .invalid("dot of an element") }
        self.init(dot: dot, stamp: Timestamp(rawValue: try reader.readLittleEndian()))
    }
}
