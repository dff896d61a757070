import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletEngineInterface
@testable import MartletSessions
@testable import MartletSimulator

/// From the records that a journal writes to the pages of `DCHANGES`.
@Suite struct JournalReadingTests {
    /// One journal and its disk.
    private struct Member {
        var journal = Journal(index: 0)
        var disk: [[UInt8]: [UInt8]] = [:]

        mutating func apply(_ changes: [WriteBatch.Change]) {
            for change in changes {
                switch change {
                case .put(_, let key, let value): disk[key] = value
                case .delete(_, let key): disk[key] = nil
                case .deleteRange(_, let start, let end):
                    for record in records(start, end) { disk[record.key] = nil }
                }
            }
        }

        mutating func write(_ keys: String, run: UInt64 = 1, ms: UInt64 = 1000) {
            let entries = keys.utf8.map { JournalEntry([$0], in: .zero) }
            apply([journal.append(entries, run: run, nowMs: ms), journal.tail])
        }

        func records(_ start: [UInt8], _ end: [UInt8]) -> [Record] {
            disk.map(Record.init).filter {
                !$0.key.lexicographicallyPrecedes(start) && $0.key.lexicographicallyPrecedes(end)
            }.sorted { $0.key.lexicographicallyPrecedes($1.key) }
        }

        func respond(to request: JournalRequest) -> JournalResponse {
            let extent = JournalExtent(
                journal: 0, generation: journal.generation, start: journal.start, end: journal.end,
                completeSinceMs: journal.completeSinceMs)
            do {
                let parts = try request.plan([extent])
                let found = request.scans(for: parts).map { records($0.start, $0.end) }
                return JournalRequest.response(to: parts, found.map { .chunk($0, next: nil) })
            } catch {
                return .gap(error)
            }
        }
    }

    private let topology: Topology
    private var members: [Member] = []

    init() throws {
        let nodes = (1...3).map {
            MemberDescription(
                id: UniqueID(high: 1, low: $0),
                addresses: .init(peer: "h:1\($0)", client: "h:2\($0)", admin: "h:3\($0)"), zone: "",
                weight: 100)
        }
        topology = try [
            .join(nodes[1]), .join(nodes[2]),
            TopologyChange.setChangePolicy(.init(.everything, retentionSeconds: 60)),
        ].reduce(
            Topology.founded(
                by: nodes[0], clusterID: UniqueID(high: 2, low: 2), n: 3, partitions: 64,
                featureLevel: .highest)
        ) { try $0.applying($1, clusterIsEmpty: true) }
        var member = Member()
        member.apply(member.journal.reset(generation: topology.epoch))
        member.journal.completeSinceMs = 0
        members = [member, member, member]
    }

    /// Everything passes through its encoding. Returns the keys as one string.
    @discardableResult
    private func read(_ cursor: inout JournalCursor?, count: Int = 100, down: [Int] = []) throws
        -> (keys: String, page: JournalRound.Page)
    {
        var round = try JournalRound(
            cursor, #require(topology.changeStream), topology, at: NodeNumber(rawValue: 1),
            nowMs: 5000)
        for (index, (node, request)) in round.requests(count: count).enumerated() {
            let response = members[index].respond(
                to: try #require(JournalRequest(words: request.words)))
            round.note(JournalResponse(down.contains(index) ? nil : response.reply), from: node)
        }
        let page = try round.page(countMax: count) { $0.key != [UInt8(ascii: "-")] }
        cursor = try JournalCursor(text: page.cursor.text)
        return (String(decoding: page.entries.flatMap(\.key), as: UTF8.self), page)
    }

    private func start(down: [Int] = []) throws -> JournalCursor? {
        var cursor: JournalCursor?
        #expect(try read(&cursor, down: down).keys == "")
        return cursor
    }

    private func expectResync(_ cursor: JournalCursor?, _ gap: JournalResponse.Gap) {
        var cursor = cursor
        let expected = JournalRound.Resync(reason: gap.reason(at: NodeNumber(rawValue: 1)))
        #expect(throws: expected) { try read(&cursor) }
    }

    @Test mutating func `pages are distinct, oldest first, and can end inside a record`() throws {
        members[0].write("x")
        var cursor = try start()
        members[0].write("ab-cd", ms: 20)
        members[1].write("ab-cd", ms: 21)
        members[2].write("e", ms: 10)
        #expect(try read(&cursor, count: 3).keys == "eab")
        let (keys, page) = try read(&cursor, count: 3)
        #expect(keys == "cd" && !page.hasMore)
        #expect(try read(&cursor).keys == "")
    }

    @Test mutating func `an unreachable member is read later, and a majority is missed`() throws {
        var cursor = try start()
        members[2].write("a")
        #expect(try read(&cursor, down: [2]).page.missingQuorum == [])
        #expect(try read(&cursor, down: [1, 2]).page.missingQuorum.map(\.rawValue) == [2, 3])
        #expect(try read(&cursor).keys == "a")
    }

    @Test mutating func `a member that was down at the start must reach back to it`() throws {
        let cursor = try start(down: [0])
        members[0].write("a", ms: 6000)
        var continued = cursor
        #expect(try read(&continued).keys == "a")
        let changes = members[0].journal.trim(retentionMs: 1000, bytesMax: 1 << 20, nowMs: 9000)
        members[0].apply(changes)
        expectResync(cursor, .notCovered)
    }

    @Test mutating func `trimming invalidates only the cursors before it`() throws {
        let behind = try start()
        var current = behind
        members[0].write("ab")
        try read(&current)
        let changes = members[0].journal.trim(retentionMs: 1000, bytesMax: 1 << 20, nowMs: 3000)
        members[0].apply(changes)
        #expect(members[0].disk.count == 2, "only the state is left")
        members[0].write("c", run: 2, ms: 3000)
        #expect(try read(&current).keys == "c")
        expectResync(behind, .trimmed)
    }

    @Test(arguments: ["", "x", "xyz"])
    mutating func `a rollback is noticed however much is written afterwards`(keys: String) throws {
        var cursor = try start()
        let earlier = members[0]
        members[0].write("a")
        try read(&cursor)
        members[0] = earlier
        if !keys.isEmpty { members[0].write(keys, run: 2) }
        expectResync(cursor, .rolledBack)
    }

    @Test(arguments: [1, 2, 3] as [UInt64])
    mutating func `a lost record is never skipped`(sequence: UInt64) throws {
        var cursor = try start()
        for key in ["a", "b", "c"] { members[0].write(key) }
        members[0].disk[JournalKey.record(0, last: sequence)] = nil
        if sequence == 3 { #expect(try read(&cursor).keys == "ab") }
        expectResync(cursor, .unreadable)
    }

    @Test mutating func `a power failure matters only if unsynced writes were shown`() {
        members[0].write("a")
        for (stored, boot, wasUnclean, isSuspect): (UInt64, UInt64, Bool, Bool) in [
            (0, 8, true, false), (7, 7, true, false), (7, 8, false, false), (7, 8, true, true),
        ] {
            members[0].journal.boot = stored
            let state = members[0].journal.state
            members[0].apply(state)
            let found = FoundJournals(
                members[0].records(JournalKey.statesStart, JournalKey.statesEnd), isDamaged: false,
                wasUnclean: wasUnclean, boot: boot)
            #expect(found.journals == [members[0].journal] && found.isSuspect == isSuspect)
        }
    }

    @Test func `a cursor with any changed or missing character is refused`() throws {
        let text = try #require(try start()).text
        for index in text.indices {
            var forged = text
            forged[index] = text[index] == UInt8(ascii: "0") ? UInt8(ascii: "1") : UInt8(ascii: "0")
            #expect(throws: CommandFailure.self) { try JournalCursor(text: forged) }
            #expect(throws: CommandFailure.self) { try JournalCursor(text: Array(text[..<index])) }
        }
    }

    @Test(arguments: [InjectedBug?.none, .journalsAtOneReplica])
    func `a change is reported while the key's first replica is down`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let sessions = try SessionCluster()
            let cluster = sessions.cluster
            let replicas = cluster.replicas(of: ObjectKey(Array("k".utf8)))
            cluster.governance.propose(
                .setChangePolicy(.init(.everything, retentionSeconds: 60)), at: 1)
            cluster.wait(ms: 3000)
            let cursor = try #require(try sessions.ask("DCHANGES $").strings.first)
            cluster.stop(replicas[0])
            #expect(try sessions.ask("SET k v", at: replicas[1]) == .ok)
            cluster.wait(ms: 1000)
            let page = try sessions.ask("DCHANGES \(cursor)", at: replicas[1])
            #expect(!page.isError && page.strings.contains("k") == (bug == nil), "\(page)")
        }
    }
}
