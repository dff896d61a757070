import MartletEssentials
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngineInterface

/// What several replicas say together of which keys there are.
@Suite struct ScanRoundTests {
    private let scan = PageScan(
        positions: Position(rawValue: 0)...Position(rawValue: .max), recordsMax: 10)
    /// In the order of their positions.
    private let keys = (0..<6).map { Array("key:\($0)".utf8) }
        .sorted { Position(of: $0) < Position(of: $1) }
    private let nodes = (1...3).map { NodeNumber(rawValue: UInt16($0)) }

    private func page(_ keys: [[UInt8]], endsBefore next: [UInt8]? = nil) -> PageScan.Page {
        var page = PageScan.Page()
        page.keys = keys
        page.next = next.map { ScanCursor(before: Position(of: $0)) }
        return page
    }

    @Test func `what all show is there, what some show is doubtful`() {
        let merged = ScanRound.merge(
            [page(Array(keys[0...3])), page(Array(keys[1...4]))], of: scan)
        #expect(merged.keys == Array(keys[1...3]))
        #expect(merged.disputed == [keys[0], keys[4]])
        #expect(merged.next == nil)
    }

    @Test func `a page ends where the first of them ends`() {
        let merged = ScanRound.merge(
            [page(keys), page(Array(keys[0...1]), endsBefore: keys[2])], of: scan)
        #expect(merged.keys == Array(keys[0...1]))
        #expect(merged.disputed.isEmpty)
        #expect(merged.next == ScanCursor(before: Position(of: keys[2])))
    }

    @Test func `a key with a write in some log is disputed, whatever the pages list`() {
        var logging = page(Array(keys[0...1]))
        logging.disputed = [keys[1], keys[2], keys[1]]
        #expect(ScanAnswer(ScanAnswer.page(logging).reply) == .page(logging))
        let merged = ScanRound.merge([page(Array(keys[0...1])), logging], of: scan)
        #expect(merged.keys == [keys[0]] && merged.disputed == [keys[1], keys[2]])
    }

    private func twoOf(_ some: [NodeNumber]) -> ScanRound {
        ScanRound(scan, [ScanQuorum(needed: 2, of: nodes)], asking: some, own: nodes[0])
    }

    private func begin(_ round: inout ScanRound) -> [ScanRound.Effect] {
        var effects: [ScanRound.Effect] = []
        round.begin(into: &effects)
        return effects
    }

    private func apply(_ event: ScanRound.Event, _ round: inout ScanRound) -> [ScanRound.Effect] {
        var effects: [ScanRound.Effect] = []
        round.apply(event, into: &effects)
        return effects
    }

    @Test func `another helps out for one that cannot read`() {
        var round = twoOf(nodes)
        #expect(begin(&round) == [.read, .ask(nodes[1], scan.arguments(of: nil))])
        #expect(
            apply(.told(.unreadable, by: nodes[0]), &round) == [
                .ask(nodes[2], scan.arguments(of: nil))
            ]
        )
        #expect(apply(.told(.page(page(keys)), by: nodes[1]), &round) == [])
        #expect(apply(.told(.page(page(keys)), by: nodes[2]), &round) == [.end(.page(page(keys)))])
        // Whoever answers later changes nothing.
        #expect(apply(.told(.page(page([])), by: nodes[2]), &round) == [])
    }

    @Test func `keys with fewer replicas are shown by enough of their own`() {
        let quorums = [ScanQuorum(needed: 1, of: [nodes[2]]), ScanQuorum(needed: 2, of: nodes)]
        var round = ScanRound(scan, quorums, asking: nodes, own: nodes[0])
        #expect(begin(&round) == [.ask(nodes[2], scan.arguments(of: nil)), .read])
        // Nobody can help out for the only one that has them.
        #expect(apply(.told(.unreadable, by: nodes[2]), &round) == [.end(.unreadable)])
    }

    @Test func `too few that can read are said to be too few`() {
        var round = twoOf(Array(nodes.prefix(2)))
        _ = begin(&round)
        #expect(apply(.told(.unreadable, by: nodes[0]), &round) == [.end(.unreadable)])
        #expect(apply(.told(.page(page(keys)), by: nodes[1]), &round) == [])
        var hopeless = twoOf([nodes[0]])
        let text = "NOQUORUM 1 of 2 replicas of these keys can be reached [outcome=not-done]"
        #expect(begin(&hopeless) == [.end(.failed(.error(text)))])
    }

    @Test func `a key that only some show is looked at, and shown if it is there`() {
        var round = twoOf(nodes)
        _ = begin(&round)
        _ = apply(.told(.page(page(Array(keys[0...1]))), by: nodes[0]), &round)
        let looks = apply(.told(.page(page(Array(keys[1...2]))), by: nodes[1]), &round)
        #expect(looks == [.look(at: keys[2]), .look(at: keys[0])])
        #expect(apply(.looked(at: keys[2], .integer(0)), &round) == [])
        #expect(
            apply(.looked(at: keys[0], .integer(1)), &round)
                == [.end(.page(page([keys[1], keys[0]])))])
    }

    @Test func `a page with a key that cannot be looked at fails`() {
        var round = twoOf(nodes)
        _ = begin(&round)
        _ = apply(.told(.page(page([])), by: nodes[0]), &round)
        _ = apply(.told(.page(page(Array(keys[1...2]))), by: nodes[1]), &round)
        let failure = Reply.error("NOQUORUM")
        #expect(apply(.looked(at: keys[2], failure), &round) == [.end(.failed(failure))])
        #expect(apply(.looked(at: keys[1], .integer(1)), &round) == [])
    }
}
