import Testing

@testable import MartletObjects

/// What concurrent writes to a stream merge to.
struct StreamRuleTests {
    private var (a, b) = (Site(1), Site(2, nowMs: 2_000))

    @Test mutating func `concurrent entries all survive, also with one ID`() throws {
        a.add(1, "a1")
        a.add(9, "a9")
        b.add(1, "b1")
        b.add(2, "b2")
        try a.sync(&b)
        #expect(a.text == "a1 b1 b2 a9" && b.text == a.text)
        #expect(a.stream.count == 3 && a.stream.metadata.entriesAdded == 3)
        b.write(.replace(try #require(a.value), deadline: .remove))
        #expect(b.value == a.value)
    }

    @Test mutating func `the last ID is the greatest that either side has used`() throws {
        a.add(9, "gone")
        a.change { $0.removeEntry(id(9)) }
        b.add(2, "later")
        try a.sync(&b)
        #expect(b.text == "later" && b.stream.metadata.lastID == id(9))
    }

    @Test mutating func `a trim or a DEL removes only the entries that it saw`() throws {
        a.add(5, "seen")
        try b.take(a)
        b.add(6, "new")
        a.add(7, "own")
        a.change { $0.removeEntries(through: id(7)) }
        try a.sync(&b)
        #expect(a.text == "new")
        a.add(8, "last")
        b.write(.delete)
        try a.sync(&b)
        #expect(b.text == "last" && b.stream.metadata.lastID == id(8))
    }

    @Test mutating func `of concurrent deliveries the later owns the entry`() throws {
        a.change { $0.create(group) }
        try b.take(a)
        try a.deliver(1, to: "x")
        try b.deliver(1, to: "y")
        try a.sync(&b)
        let merged = try #require(a.stream.group(named: group.name))
        #expect(merged.pending().map(\.consumer) == [Site.bytes("y")])
        #expect(merged.pending(of: Site.bytes("x")) == [])
        #expect(a.stream.value.groups[0].consumers.map(\.name) == [Site.bytes("y")])
        a.change { $0.removePending(id(1), from: merged) }
        let counts = [nil, "x", "y"].map {
            a.stream.group(named: group.name)?.pendingCount(of: $0.map(Site.bytes))
        }
        #expect(counts == [0, 0, 0])
    }

    @Test(arguments: [false, true])
    mutating func `a consumer goes with its own pending entries only`(isShared: Bool) throws {
        a.change { $0.create(group) }
        try b.take(a)
        for ms in UInt64(1)...3 { try a.deliver(ms, to: "x") }
        if isShared { try b.deliver(2, to: "y") }
        try a.sync(&b)
        var edits = StreamEdits()
        let before = try #require(a.stream.group(named: group.name))
        let count = edits.removeConsumer(Site.bytes("x"), from: before)
        // A sole owner's entries are removed as a range.
        #expect([count, edits.writes.count] == (isShared ? [2, 3] : [3, 1]))
        a.write(.edit(.stream(edits)))
        let after = try #require(a.stream.group(named: group.name))
        #expect(after.pending().map(\.id) == (isShared ? [id(2)] : []))
        #expect(after.pendingCount(of: Site.bytes("x")) == 0)
    }

    @Test mutating func `a new group does not inherit what outlived a destroyed one`() throws {
        a.add(1, "entry")
        a.change { $0.create(group) }
        try b.take(a)
        try a.deliver(1, to: "x")
        b.change { $0.removeGroup(group.name) }
        try a.sync(&b)
        #expect(a.stream.value.groups == [])
        a.change { $0.create(group) }
        #expect(a.stream.value.groups == [StreamValue.Group(group)])
    }

    @Test mutating func `an entry without valid fields still has a pair`() {
        a.change { $0.add(StreamEntry(id: .max, fields: [[1]])) }
        #expect(a.stream.entries(withID: .max).map(\.fields) == [[[], []]])
        #expect(a.stream.metadata.lastID == .max && a.stream.indices(after: .max).isEmpty)
    }
}

private let group = StreamGroup(name: [0xFF], lastDeliveredID: .zero, entriesRead: nil)

private func id(_ ms: UInt64) -> StreamID { StreamID(ms: ms, sequence: 0) }

extension Site {
    fileprivate var stream: StreamView {
        if case .stream(let view) = object.view(nowMs: nowMs)?.contents { view } else { .empty }
    }

    fileprivate mutating func change(_ build: (inout StreamEdits) -> Void) {
        var edits = StreamEdits()
        build(&edits)
        write(.edit(.stream(edits)))
    }

    fileprivate mutating func add(_ ms: UInt64, _ text: String) {
        let added = stream.metadata.entriesAdded + 1
        change {
            $0.set(StreamMetadata(lastID: id(ms), entriesAdded: added))
            $0.add(StreamEntry(id: id(ms), fields: [[], Self.bytes(text)]))
        }
    }

    fileprivate mutating func deliver(_ ms: UInt64, to consumer: String) throws {
        let view = try #require(stream.group(named: group.name))
        let entry = PendingEntry(
            id: id(ms), consumer: Self.bytes(consumer), deliveredMs: nowMs, deliveryCount: 1)
        change { $0.set(entry, in: view) }
    }
}
