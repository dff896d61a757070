internal import MartletEssentials
internal import MartletObjects

/// Decodes a stream of any revision of the format; `Stream+RDB.swift` draws it.
///
/// Every iteration consumes input, which bounds the loops.
struct StreamDecoder {
    /// Flags of an entry in a node.
    static let deletedFlag: Int64 = 1
    static let sameFieldsFlag: Int64 = 2

    /// 1 to 5; each adds fields to the one before.
    private let revision: Int
    private var budget: ValueBudget
    private var entries: [StreamEntry] = []
    /// Of the parts that went to the sink.
    private var passed = ValueOutline()

    static func decode(revision: Int, from input: inout RDBInput, within budget: ValueBudget) throws
        -> RDBContents
    {
        var decoder = StreamDecoder(revision: revision, budget: budget)
        let stream = try decoder.readStream(from: &input)
        if revision >= 4 { try input.skipStreamProducers() }
        return decoder.budget.isExceeded ? .tooLarge : .value(.stream(stream))
    }

    private static let invalid = RDBError.corrupt("invalid stream")

    private mutating func readStream(from input: inout RDBInput) throws -> StreamValue {
        for _ in 0..<(try input.readLength()) { try readNode(from: &input) }
        // The length and the first ID follow from the entries.
        try input.skipLengths(1)
        var metadata = StreamMetadata(lastID: try input.readStreamID())
        if revision >= 2 {
            try input.skipLengths(2)
            metadata.maxDeletedID = try input.readStreamID()
            metadata.entriesAdded = Int64(clamping: try input.readLength())
        }
        let length = passed.entryCount + entries.count
        metadata.entriesAdded = max(metadata.entriesAdded, Int64(length))
        var stream = StreamValue(metadata: metadata, entries: entries)
        let counters = StreamCounters(
            stream.metadata, length: length, firstID: passed.firstID ?? entries.first?.id)
        for _ in 0..<(try input.readLength()) {
            let group = try readGroup(from: &input, counters)
            if !budget.isExceeded { stream.groups.append(group) }
        }
        stream.groups = try Self.sorted(stream.groups, by: \.state.name)
        return stream
    }

    // MARK: Entries

    private mutating func readNode(from input: inout RDBInput) throws {
        guard let key = try input.readString(sizeMax: StreamID.size), key.count == StreamID.size
        else { throw Self.invalid }
        guard let bytes = try budget.readContainer(from: &input) else { return }
        defer { budget.release(containerSize: bytes.count) }
        do {
            var node = try PackedReader(bytes, .listpack)
            try readEntries(from: &node, size: bytes.count, base: StreamID(bytes: key[...]))
        } catch RDBError.truncated {
            // The node ended, not the file.
            throw Self.invalid
        }
    }

    private mutating func readEntries(
        from node: inout PackedReader, size nodeSize: Int, base: StreamID
    ) throws {
        func item() throws -> [UInt8] {
            guard let item = try node.next() else { throw Self.invalid }
            try budget.check(elementSize: item.count)
            return item
        }
        func number(atLeast least: Int64 = 0) throws -> Int64 {
            guard let number = Int64(decimal: try item()), number >= least else {
                throw Self.invalid
            }
            return number
        }
        func fieldCount(width: Int64) throws -> Int64 {
            let count = try number(atLeast: 1)
            guard count <= nodeSize else { throw Self.invalid }
            try budget.reserve(fields: Int(width * count))
            return count
        }
        let count = UInt64(try number()) + UInt64(try number())
        var names: [[UInt8]] = []
        for _ in 0..<(try fieldCount(width: 1)) { names.append(try item()) }
        guard try number() == 0 else { throw Self.invalid }
        for _ in 0..<count {
            let flags = try number()
            let id = StreamID(
                ms: base.ms &+ UInt64(bitPattern: try number(atLeast: .min)),
                sequence: base.sequence &+ UInt64(bitPattern: try number(atLeast: .min)))
            var fields: [[UInt8]] = []
            if flags & Self.sameFieldsFlag != 0 {
                try budget.reserve(fields: names.count)
                for name in names { fields += [name, try item()] }
            } else {
                for _ in 0..<(try fieldCount(width: 2)) { fields += [try item(), try item()] }
            }
            _ = try number()
            guard flags & Self.deletedFlag == 0 else { continue }
            guard entries.last?.id ?? .zero <= id else { throw Self.invalid }
            if entries.last?.id != id, let sink = budget.endPartIfFull() {
                let part = Value.stream(StreamValue(entries: entries))
                passed.add(part)
                try sink.take(part)
                entries = []
            }
            guard try hasRoom(for: fields.reduce(0) { $0 + $1.count + 1 }) else { return }
            entries.append(StreamEntry(id: id, fields: fields))
        }
        guard try node.next() == nil else { throw Self.invalid }
    }

    // MARK: Groups

    private mutating func readGroup(from input: inout RDBInput, _ counters: StreamCounters) throws
        -> StreamValue.Group
    {
        let (name, lastID) = (try readName(from: &input), try input.readStreamID())
        let read =
            revision >= 2
            ? Int64(exactly: try input.readLength()) : counters.entriesAdded(upTo: lastID)
        var group = StreamValue.Group(
            StreamGroup(name: name, lastDeliveredID: lastID, entriesRead: read))
        var unowned: [StreamID: PendingEntry] = [:]
        for _ in 0..<(try input.readLength()) {
            let entry = PendingEntry(
                id: try input.readRawStreamID(), consumer: [],
                deliveredMs: try input.readUnsigned(size: 8), deliveryCount: try input.readLength())
            guard try hasRoom(for: StreamID.size) else { continue }
            guard unowned.updateValue(entry, forKey: entry.id) == nil else { throw Self.invalid }
        }
        func readOwnedIDs(of consumer: [UInt8]) throws {
            for _ in 0..<(try input.readLength()) {
                let id = try input.readRawStreamID()
                guard try hasRoom(for: consumer.count) else { continue }
                guard var entry = unowned.removeValue(forKey: id) else { throw Self.invalid }
                entry.consumer = consumer
                group.pending.append(entry)
            }
        }
        for _ in 0..<(try input.readLength()) {
            let consumer = StreamConsumer(
                name: try readName(from: &input), seenMs: try input.readUnsigned(size: 8))
            // The time of its last successful read.
            if revision >= 3 { try input.skip(8) }
            if !budget.isExceeded { group.consumers.append(consumer) }
            try readOwnedIDs(of: consumer.name)
        }
        if revision >= 5 {
            // Entries released by XNACK have no consumer. They go to the one with the empty name.
            let ownedCount = group.pending.count
            try readOwnedIDs(of: [])
            if group.pending.count > ownedCount, !group.consumers.contains(where: \.name.isEmpty) {
                group.consumers.append(StreamConsumer(name: [], seenMs: 0))
            }
        }
        guard unowned.isEmpty || budget.isExceeded else { throw Self.invalid }
        group.pending.sort { $0.id < $1.id }
        group.consumers = try Self.sorted(group.consumers, by: \.name)
        // Each consumer and pending entry is stored with the name of its group.
        _ = try budget.spend(bytes: name.count * (group.consumers.count + group.pending.count))
        return group
    }

    private static func sorted<Item>(_ items: [Item], by name: (Item) -> [UInt8]) throws -> [Item] {
        guard Set(items.map(name)).count == items.count else { throw invalid }
        return items.sorted { name($0).lexicographicallyPrecedes(name($1)) }
    }

    private mutating func readName(from input: inout RDBInput) throws -> [UInt8] {
        let name = try budget.readString(from: &input)
        return try hasRoom(for: name.count) ? name : []
    }

    /// Counts one cell of the stored stream.
    private mutating func hasRoom(for size: Int) throws -> Bool {
        budget.reserve(elements: 1)
        return try budget.spend(bytes: size)
    }
}

extension RDBInput {
    fileprivate mutating func readStreamID() throws -> StreamID {
        StreamID(ms: try readLength(), sequence: try readLength())
    }

    fileprivate mutating func readRawStreamID() throws -> StreamID {
        StreamID(bytes: try readBytes(UInt64(StreamID.size))[...])
    }
}
