import MartletEssentials
import MartletPeerProtocol

/// Peer messages of every kind, and random ones.
enum PeerSamples {
    static let key = PeerKey(position: 0x0102_0304_0506_0708, bytes: Array("key".utf8))
    static let consistency = {
        var consistency = PeerConsistency(r: 1, w: 2, pr: 3, pw: 4, dw: 5, timeoutMs: 1000)
        consistency.sequence = 520
        consistency.beginByNs = 0x0203_0405_0607_0809
        return consistency
    }()

    private static let logBodies: [LogMessage.Body] = {
        let ballot = LogBallot(epoch: 300, round: 7, node: NodeNumber(rawValue: 258))
        let id = TransactionID(driver: NodeNumber(rawValue: 2), run: .max, serial: 300)
        let entries: [LogEntry] = [.empty, .write(key, record: [1, 2]), .intent(key, id)]
        var promise = LogMessage.Promise()
        (promise.ballot, promise.base, promise.entries) = (ballot, 1, entries)
        (promise.counter, promise.isDoubtful) = (1 << 50, true)
        var append = LogMessage.Append()
        (append.ballot, append.round, append.base, append.commit) = (ballot, 1, 2, 3)
        (append.previous, append.entries, append.counter, append.settledEpoch) = (4, entries, 5, 6)
        (append.wantsSync, append.isSpaceLow) = (true, true)
        var ack = LogMessage.Acknowledgement()
        (ack.ballot, ack.round, ack.stored, ack.applied, ack.base) = (ballot, 1, 4, 3, 2)
        (ack.settledEpoch, ack.hasGap, ack.digest) = (5, true, .max)
        return [
            .canvass, .canvassed(promised: ballot), .prepare(ballot), .promise(promise),
            .append(append), .acknowledgement(ack), .rejection(promised: .none),
        ]
    }()

    /// One of each kind.
    static let all =
        others + proposals + batches + logBodies.map { .log(LogMessage(position: 1 << 60, $0)) }

    private static let batches: [PeerMessage] = {
        let id = TransactionID(driver: NodeNumber(rawValue: 2), run: 3, serial: 4)
        let claim = TransactionClaim(id: id, leaseMs: 5, mayWrite: true, mayWait: false)
        let batches = [
            KeyBatch(
                .check(sinceNs: 6), [.init(key, fingerprint: 7), .init(key, fingerprint: .max)]),
            KeyBatch(.lock(claim, sinceNs: 8), [.init(key, fingerprint: 9)]),
            KeyBatch(.prepare(id, wantsDurability: true), [.init(key, record: [1, 2])]),
            KeyBatch(.commit(id, wantsDurability: false), [.init(key), .init(key)]),
        ]
        return batches.map { .batch(id: 30, $0) } + [.batchServed(id: 30, declined: [0, 255])]
    }()

    private static let proposals: [PeerMessage] = {
        let node = NodeNumber(rawValue: 258)
        var ticket = Ticket(origin: node, run: 7, number: 300, connection: 9, issuedMs: 1 << 41)
        (ticket.releasedBelow, ticket.isRetry) = (290, true)
        let ballot = Ballot(counter: 1 << 30, node: node)
        let claim = TransactionClaim(
            id: TransactionID(driver: node, run: 3, serial: 4), leaseMs: 5000, mayWrite: true,
            mayWait: true)
        let plain = ProposedWrite(record: [1, 2], timeoutMs: 1000, sequence: 300)
        var (full, receipted, ticketed) = (plain, consistency, consistency)
        (full.lock, ticketed.ticket) = (1 << 40, ticket)
        full.terms = .init(ballot: ballot, scope: 2, base: .zero, isDirect: true)
        (full.wantsDurability, full.usesReserve, full.needsLock, full.isResent) = (
            true, true, true, true
        )
        (full.keepsLock, receipted.receiptWindowMs) = (true, 750)
        var prepared = plain
        prepared.terms = ProposalTerms(ballot: ballot, scope: 1, base: ballot, isDirect: true)
        prepared.prepare = DirectPrepare(claim: claim, fingerprint: 9)
        let intent = AcceptedProposal(ballot: ballot, scope: 1, record: [4])
        return [
            .propose(id: 1, key: key, plain), .propose(id: 2, key: key, full),
            .probe(id: 3, key: key),
            .forward(id: 4, consistency: receipted, arguments: [[65]]), .refused(id: 5, .busy),
            .forward(id: 4, consistency: ticketed, arguments: [[65]]),
            .inquiry(id: 6, key: key), .chosen(key, ballot), .outbid(id: 8, ballot),
            .shown(id: 9, ShownCopy(raised: ballot, intent: nil, record: nil)),
            .shown(id: 9, ShownCopy(raised: .zero, intent: intent, record: [])),
            .propose(id: 10, key: key, prepared),
        ]
            + [nil, claim].map {
                .lock(
                    id: 7, key: key,
                    mode: LockMode(sinceNs: 1 << 50, claim: $0, ballot: $0 == nil ? .zero : ballot),
                    fingerprint: 1, patienceMs: 1000)
            }

    }()

    private static let others: [PeerMessage] = [
        .write(id: 1, key: key, wantsDurability: true, record: [1, 2, 3], patienceMs: 1000),
        .check(id: 300, key: key, fingerprint: 0xF0E0_D0C0_B0A0_9080),
        .forward(id: 7, consistency: consistency, arguments: [Array("GET".utf8), [], [0xFF]]),
        .execute(id: 8, arguments: [Array("SCAN".utf8), Array("0".utf8)]),
        .wrote(id: .max, isDurable: false),
        .wroteBeside(id: 19, isDurable: true, wasKnown: true, record: [7, 8]),
        .same(id: 9),
        .differs(id: 10, record: []),
        .forwarded(id: 11, reply: Array("+OK\r\n".utf8)),
        .executed(id: 12, reply: Array(":1\r\n".utf8)),
        .refused(id: 13, .epoch),
        .control([64, 65]),
        .hint(
            id: 14, target: NodeNumber(rawValue: 258), key: key, wantsDurability: false,
            record: [4, 5]),
        .handoff(id: 15, entries: [HandoffEntry(key: key, record: [6])]),
        .hintsWanted(id: 17, key: key),
        .tree(
            id: 21,
            .sums(
                position: 5, scale: 0, span: 32,
                [TreeNode(first: 1, digest: 0x0102_0304), TreeNode(first: 65, digest: .max)])),
        .tree(
            id: 1 << 40,
            .sums(
                position: 5, scale: 3, span: 1,
                [TreeNode(first: 1, digest: 0x0102_0304), TreeNode(first: 2, digest: 7)])),
        .tree(id: 4, .roots(position: 5, [PartitionRoot(partition: 258, digest: .max)])),
        .tree(
            id: 22,
            .keys(position: 6, from: [1], to: [2, 3], .insisting, scale: 2, digests: [4])),
        .treeTold(id: 23, .differing([1, 258])),
        .treeTold(id: 24, .wanted([3], until: [9])),
        .tree(id: 25, .records(position: 7, from: [1, 2])),
        .treeTold(id: 26, .records([1, 8, 1, 9], next: [3], scale: 1)),
        .tree(id: 25, .counts(position: 7, scale: 0, span: 32, [TreeNode(first: 32, digest: 9)])),
        .treeTold(id: 26, .sums([RunSum(marks: 1, locator: 2, count: 3)])),
        .epochWanted(id: 19),
        .cellsWanted(id: 30, key: key, query: [0, 0, 0]),
        .lock(
            id: 27, key: key, mode: .shared(nil),
            fingerprint: .max, patienceMs: 1000),
        .lock(
            id: 31, key: key,
            mode: .transaction(
                sinceNs: 300,
                TransactionClaim(
                    id: TransactionID(driver: NodeNumber(rawValue: 2), run: .max, serial: 300),
                    leaseMs: 5000, mayWrite: true, mayWait: false)), fingerprint: 1,
            patienceMs: 1000),
        .unlock(27, key),
        .intent(
            id: 28, key: key, TransactionID(driver: NodeNumber(rawValue: 2), run: 3, serial: 4),
            record: [5], wantsDurability: true),
        .bound(BoundMessage(bound: .max, .uses([1, .max]))),
        .bound(BoundMessage(bound: 1, .total(basis: 2, bytes: 3, .init()))),
        .bound(
            BoundMessage(
                bound: 1,
                .usage(
                    basis: 2, shard: 3, evictions: 4, .init(),
                    [.init(partition: 5, isHome: true, bytes: 6)])
            )),
        .wait(WaitMessage(.renew, waiter: .max, key: key, want: .sortedSet, sinceMs: 28)),
        .wait(WaitMessage(.join, waiter: 1, key: key, want: .group([103]), sinceMs: 28)),
        .wait(
            WaitMessage(
                .turn, waiter: 1, key: key, want: .entry(afterMs: 5, sequence: .max), sinceMs: 28)),
        .epochTold(id: 20, epoch: 300),
        .hintsKept(id: 18, hints: [KeptHint(target: NodeNumber(rawValue: 2), record: [9])]),
        .handedOver(
            id: 16, windowBytes: 65_536,
            refused: [HandoffRefusal(index: 3, reason: .clock)]),
    ]

    static func draw(using random: inout SeededRandom) -> PeerMessage {
        let id = random.next() >> UInt64.random(in: 0...63, using: &random)
        switch Int.random(in: 0..<16, using: &random) {
        case 0:
            return .write(
                id: id, key: drawKey(using: &random), wantsDurability: random.oneIn(2),
                record: bytes(300, using: &random),
                patienceMs: UInt32.random(in: 0...2000, using: &random),
                wantsUncovered: random.oneIn(2), usesReserve: random.oneIn(2))
        case 1:
            return .check(
                id: id, key: drawKey(using: &random), fingerprint: random.next(),
                sinceNs: random.oneIn(2) ? 0 : random.next())
        case 2:
            return .forward(
                id: id, consistency: consistency, arguments: arguments(using: &random))
        case 3: return .execute(id: id, arguments: arguments(using: &random))
        case 4: return .wrote(id: id, isDurable: random.oneIn(2))
        case 5:
            guard random.oneIn(2) else { return .same(id: id) }
            return .wroteBeside(
                id: id, isDurable: random.oneIn(2), wasKnown: random.oneIn(2),
                record: bytes(300, using: &random))
        case 6: return .differs(id: id, record: bytes(300, using: &random))
        case 7: return .forwarded(id: id, reply: bytes(40, using: &random))
        case 8: return .executed(id: id, reply: bytes(40, using: &random))
        case 9:
            return .hint(
                id: id, target: NodeNumber(rawValue: UInt16.random(in: 0...9, using: &random)),
                key: drawKey(using: &random), wantsDurability: random.oneIn(2),
                record: bytes(300, using: &random))
        case 10:
            let entries = (0..<Int.random(in: 0...4, using: &random)).map { _ in
                HandoffEntry(key: drawKey(using: &random), record: bytes(99, using: &random))
            }
            return .handoff(id: id, entries: entries)
        case 11:
            let refused = (0..<Int.random(in: 0...4, using: &random)).map { index in
                HandoffRefusal(index: index * 77, reason: .diskFull)
            }
            return .handedOver(id: id, windowBytes: random.next(), refused: refused)
        case 12: return .hintsWanted(id: id, key: drawKey(using: &random))
        case 13:
            let hints = (0..<Int.random(in: 0...4, using: &random)).map { target in
                KeptHint(
                    target: NodeNumber(rawValue: UInt16(target)), record: bytes(9, using: &random))
            }
            return .hintsKept(id: id, hints: hints)
        case 14:
            let reason = UInt8.random(in: 1...8, using: &random)
            return .refused(id: id, PeerMessage.Refusal(rawValue: reason) ?? .epoch)
        default: return .control(bytes(100, using: &random))
        }
    }

    static func bytes(_ sizeMax: Int, using random: inout SeededRandom) -> [UInt8] {
        let size = Int.random(in: 0...sizeMax, using: &random)
        return (0..<size).map { _ in UInt8.random(in: 0...255, using: &random) }
    }

    private static func drawKey(using random: inout SeededRandom) -> PeerKey {
        PeerKey(position: random.next(), bytes: bytes(20, using: &random))
    }

    private static func arguments(using random: inout SeededRandom) -> [[UInt8]] {
        (0..<Int.random(in: 0...4, using: &random)).map { _ in bytes(20, using: &random) }
    }

    static let clocks = PeerClocks(monotonicNs: 1, wallMs: 2, commonMs: 3)

    /// A frame with these messages.
    static func frame(_ messages: [PeerMessage], epoch: UInt64 = 1, fence: UInt64 = 1) -> [UInt8] {
        var writer = PeerFrameWriter()
        for message in messages { writer.append(message) }
        return writer.take(header: PeerFrameHeader(epoch: epoch, fence: fence, clocks: clocks))
    }

    /// The messages of a payload; nil when it is refused.
    static func messages(_ payload: [UInt8]) -> [PeerMessage]? {
        do {
            var reader = try PeerPayloadReader(payload)
            var messages: [PeerMessage] = []
            while let message = try reader.next() { messages.append(message) }
            return messages
        } catch {
            return nil
        }
    }
}
