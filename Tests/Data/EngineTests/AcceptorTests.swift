import MartletCausality
import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletReplication
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// One replica with scripted peers. Each case returns whether the replica has kept its rule.
private struct Script {
    private var replica: Replica
    private var sequence: UInt64 = 0
    private let key = ObjectKey(Array("k".utf8))
    private let peer = NodeNumber(rawValue: 2)
    private let id = TransactionID(driver: NodeNumber(rawValue: 2), run: 1, serial: 1)
    private var claim: TransactionClaim {
        TransactionClaim(id: id, leaseMs: 3000, mayWrite: true, mayWait: false)
    }

    static let all: [(bug: InjectedBug, play: @Sendable (inout Script) -> Bool)] = [
        (.acceptsDuplicateProposals, { $0.duplicate() }),
        (.acceptsWithoutBase, { $0.patchWithoutBase() }),
        (.coordinatorSkipsPromise, { $0.ownPromise() }),
        (.preparesBelowPromise, { $0.lowPrepare() }),
        (.readsPassWriteLocks, { $0.readBesideWriteLock() }),
        (.directAfterDrop, { $0.writeAfterDrop(ms: 0) }),
        (.forgetsDrops, { $0.writeAfterDrop(ms: 120_000) }),
        (.keepsRoundsAfterRestart, { $0.restartedPeer() }),
        (.directIgnoresOwnCopy, { $0.changedOwnCopy() }), (.ignoresPromises, { $0.lowProposal() }),
        (.locksAfterDrop, { $0.lockFromBeforeDrop() }),
        (.earlyRoundEndsDrop, { $0.readFromBeforeDrop() }),
        (.adoptsWithoutBase, { $0.shownPatchWithoutBase() }),
        (.purgeForgetsVersion, { $0.purgedVersion() }),
    ]

    /// The key is in memory, and has no value.
    init() throws {
        var options = Cluster.Options()
        options.featureLevel = .highest
        replica = try Replica(options: options, mode: .ordered)
        replica.openLinks()
        replica.request("k", timeoutMs: 1000)
        replica.load()
    }

    var history: String { "\(replica.sent.suffix(8)) \(replica.answers.suffix(8))" }
    private func object(_ counter: UInt64 = 1) -> Object {
        var object = Object()
        object.write(
            .assign([7], deadline: .remove),
            dot: Dot(actor: Actor(node: peer, epochMs: 1), counter: counter),
            stamp: Timestamp(wallMs: 10), nowMs: 0)
        return object
    }

    private func hash(_ counter: UInt64) -> Object {
        var object = Object()
        object.write(
            .edit(.hash([.set([1], value: [1], deadline: .remove)])),
            dot: Dot(actor: Actor(node: peer, epochMs: 1), counter: counter),
            stamp: Timestamp(wallMs: 10), nowMs: 0)
        return object
    }
    private mutating func write(at counter: UInt64, isDirect: Bool = true, record: [UInt8]? = nil)
        -> ProposedWrite
    {
        sequence += 1
        var write = ProposedWrite(
            record: record ?? object().encoded(), timeoutMs: 1000, sequence: sequence)
        write.terms = ProposalTerms(
            ballot: Ballot(counter: counter, node: peer), scope: 1, base: .zero, isDirect: isDirect)
        return write
    }

    private mutating func prepare(at counter: UInt64) -> ProposedWrite {
        var prepare = write(at: counter)
        (prepare.lock, prepare.prepare) = (
            77, DirectPrepare(claim: claim, fingerprint: Object().fingerprint)
        )
        return prepare
    }

    private mutating func accepts(_ write: ProposedWrite) -> Bool {
        let count = replica.answers.count
        replica.receive(.propose(id: 9, key: PeerKey(key), write))
        replica.commit()
        return replica.answers[count...].contains(.wrote(id: 9, isDurable: false))
    }

    private mutating func lock(_ mode: LockMode) {
        replica.receive(
            .lock(
                id: 5, key: PeerKey(key), mode: mode, fingerprint: Object().fingerprint,
                patienceMs: 1000))
        replica.commit()
    }

    private mutating func promise(_ counter: UInt64) {
        lock(.plain(sinceNs: replica.nowNs, Ballot(counter: counter, node: peer)))
        replica.receive(.unlock(5, PeerKey(key)))
    }

    /// The replica has stored an intent, and finds no decision.
    private mutating func dropIntent() -> Bool {
        guard accepts(prepare(at: 1)) else { return false }
        replica.receive(.unlock(77, PeerKey(key)))
        replica.apply(.instructed(.transactionRecovered(id, .resolved)))
        return true
    }

    /// Its coordinator has run the commands again after the refusal.
    private mutating func duplicate() -> Bool {
        lock(.plain(sinceNs: replica.nowNs))
        let proposal = write(at: 1)
        guard !accepts(proposal) else { return false }
        replica.receive(.unlock(5, PeerKey(key)))
        return !accepts(proposal)
    }

    private var patch: [UInt8]? {
        CellChanges(from: Object(), to: Object()).map {
            ObjectPatch.encode(outline: hash(2).outline(), base: hash(1).context, $0)
        }
    }
    private mutating func patchWithoutBase() -> Bool {
        patch != nil && !accepts(write(at: 1, record: patch))
    }
    private mutating func shownPatchWithoutBase() -> Bool {
        promise(10)
        replica.request("k", Operation("DEL"), client: 2, r: 2, w: 2, timeoutMs: 1000)
        replica.commit()
        guard let patch, case (let node, .lock(let round, _, _, _, _))? = replica.sent.last else {
            return false
        }
        let intent = AcceptedProposal(
            ballot: Ballot(counter: 1, node: peer), scope: 1, record: patch)
        replica.answer(
            .shown(id: round, ShownCopy(raised: .zero, intent: intent, record: nil)),
            from: node.rawValue)
        return replica.plane.counters.proposalsAdopted == 0
    }
    private mutating func purgedVersion() -> Bool {
        var (promises, context) = (Promises(), replica.plane.context)
        let version = Ballot(counter: 10, node: peer)
        promises.forget(version: version, &context)
        return promises.highest(at: key.position) >= version
    }
    /// The round may have met the other replicas before they had the transaction's write.
    private mutating func lockFromBeforeDrop() -> Bool {
        let sinceNs = replica.nowNs
        replica.wait(ms: 10)
        guard dropIntent() else { return false }
        lock(.plain(sinceNs: max(1, sinceNs)))
        return replica.answers.last == .refused(id: 5, .locked)
    }
    private mutating func readFromBeforeDrop() -> Bool {
        let sinceNs = replica.nowNs
        replica.wait(ms: 10)
        guard dropIntent() else { return false }
        var intents = replica.plane.coordination.locks.intents
        intents.noteRepaired(key, sinceNs: sinceNs)
        return !intents.isClear(key)
    }
    private mutating func lowProposal() -> Bool {
        promise(10)
        return !accepts(write(at: 9, isDirect: false)) && accepts(write(at: 11))
    }

    private mutating func lowPrepare() -> Bool {
        promise(10)
        return !accepts(prepare(at: 9))
    }

    /// The round has drawn its ballot, and waits for its own lock while a higher one is promised.
    private mutating func ownPromise() -> Bool {
        lock(.plain(sinceNs: replica.nowNs))
        replica.request("k", Operation("INCR"), client: 2, r: 2, w: 2, timeoutMs: 1000)
        replica.receive(.unlock(5, PeerKey(key)))
        replica.commit()
        guard case (let node, .lock(let round, _, _, _, _))? = replica.sent.last else {
            return false
        }
        replica.promise(Ballot(counter: 1000, node: peer), on: key)
        replica.answer(.same(id: round), from: node.rawValue)
        replica.commit()
        return !replica.sent.contains {
            guard case .propose(_, _, let write) = $0.message else { return false }
            return write.terms?.ballot.counter ?? 0 <= 1000
        }
    }

    private mutating func readBesideWriteLock() -> Bool {
        lock(.transaction(sinceNs: replica.nowNs, claim))
        replica.receive(.check(id: 6, key: PeerKey(key), fingerprint: Object().fingerprint))
        return replica.answers.last == .refused(id: 6, .locked)
    }

    /// Only a read of a majority ends the refusals, however long that takes.
    private mutating func writeAfterDrop(ms: UInt64) -> Bool {
        guard dropIntent() else { return false }
        replica.wait(ms: ms)
        guard !accepts(write(at: 5)) else { return false }
        for _ in 0..<800 {
            replica.wait(ms: 10)
            for node in [UInt16(2), 3] { replica.agreeToAll(node) }
        }
        return accepts(write(at: 6))
    }

    private mutating func restartedPeer() -> Bool {
        replica.request("k", client: 2, r: 2, timeoutMs: 1000)
        guard case (let node, .check(let round, _, _, _, _))? = replica.sent.last else {
            return false
        }
        replica.apply(.linkOpened(node))
        replica.answer(.same(id: round), from: node.rawValue)
        return replica.repliesByClient[2] == nil
    }

    private mutating func changedOwnCopy() -> Bool {
        let own = TransactionID(driver: NodeNumber(rawValue: 1), run: 1, serial: 1)
        func step(_ kind: TransactionStep.Kind) {
            replica.request(
                "k", .step(TransactionStep(own, kind, direct: .prepare)), client: 2, r: 2, w: 2,
                timeoutMs: 1000)
            replica.commit()
        }
        step(.begin(leaseMs: 3000, mayWrite: true, mayWait: false))
        step(.run(.set([1]), command: "set"))
        replica.receive(
            .write(id: 8, key: PeerKey(key), wantsDurability: false, record: object().encoded()))
        step(.prepare)
        return replica.repliesByClient[2]?.first == StepResult.Begin.direct.reply
            && replica.replies.last == TransactionStep.lost
    }
}

@Suite struct AcceptorTests {
    @Test(arguments: Script.all.map(\.bug))
    func `a replica keeps its rule, and only without the bug`(bug: InjectedBug) throws {
        let play = try #require(Script.all.first { $0.bug == bug }).play
        var (sound, faulty) = (try Script(), try Script())
        let isKept = play(&sound)
        #expect(isKept, "\(sound.history)")
        #expect(!injecting(bug) { play(&faulty) })
    }
}
