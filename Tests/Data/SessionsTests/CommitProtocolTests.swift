import MartletCommands
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSessions

/// The protocol alone. Keys 0 and 1 are written, and key 2 is read.
@Suite struct CommitProtocolTests {
    private typealias Steps = CommitProtocol.Steps

    private let stored = StepResult.Commit.branchStored.reply
    private let released = StepResult.Release.released.reply
    private let timeout = Reply.error("NOQUORUM", .unknown, "1 of 2 replicas answered")

    private func prepared(isReplicated: Bool = true, isQuorum: Bool = true) -> Reply {
        var result = StepResult.Prepare(.record([9]), isReplicated: isReplicated)
        result.isQuorum = isQuorum
        return result.reply
    }

    private func make(_ change: (inout CommitProtocol.Plan) -> Void = { _ in }) -> CommitProtocol {
        var plan = CommitProtocol.Plan(
            keys: (0..<3).map { ObjectKey([$0]) }, written: [0, 1], read: [2], spansKeys: true)
        change(&plan)
        return CommitProtocol(plan)
    }

    private func deciding() -> CommitProtocol {
        var commit = make()
        _ = commit.start()
        #expect(commit.receive([prepared(), prepared(), released]).text == "commit 0")
        return commit
    }

    @Test
    func `nothing is written before the decision, and the clients need not wait for the writes`() {
        var commit = make()
        #expect(commit.start().steps == Steps(prepared: [0, 1], released: [2], validates: true))
        #expect(commit.receive([prepared(), prepared(), released]).text == "commit 0")
        let effect = commit.receive([StepResult.Decision.accepted.reply])
        #expect(effect.text == "acknowledge" && effect.steps == Steps(committed: [0, 1]))
        #expect(commit.receive([stored, stored]).text == "succeed")
        #expect(commit.takeEndedKeys() == [2, 0, 1] && commit.state == .ended)
    }

    @Test func `a larger write quorum is awaited`() {
        var commit = make()
        _ = commit.start()
        _ = commit.receive([prepared(), prepared(isQuorum: false), released])
        #expect(commit.receive([StepResult.Decision.accepted.reply]).text == "send")
    }

    @Test func `a direct attempt keeps what it has read until the decision`() {
        var commit = make { $0.isDirect = true }
        #expect(commit.start().steps == Steps(prepared: [0, 1, 2]))
        _ = commit.receive([prepared(), prepared(), prepared()])
        #expect(
            commit.receive([StepResult.Decision.accepted.reply]).steps
                == Steps(committed: [0, 1], released: [2]))
    }

    @Test(arguments: [false, true])
    func `an attempt without writes only confirms its reads`(isDirect: Bool) {
        var commit = make { ($0.written, $0.isDirect, $0.spansKeys) = ([], isDirect, !isDirect) }
        #expect(commit.start().steps == Steps(released: [2], validates: true))
        var lost = commit
        #expect(commit.receive([released]).text == "succeed")
        #expect(lost.receive([TransactionStep.lost]).text == "abort")
    }

    @Test func `independent writes need no decision, and fail one by one`() {
        var commit = make { $0.spansKeys = false }
        #expect(commit.start().steps == Steps(committed: [0, 1], released: [2]))
        #expect(commit.receive([stored, TransactionStep.lost, released]).text == "fail [1]")
    }

    @Test(arguments: [0, 2])
    func `a lost lock aborts`(key: Int) {
        var (commit, replies) = (make(), [prepared(), prepared(), released])
        _ = commit.start()
        replies[key] = TransactionStep.lost
        #expect(commit.receive(replies).text == "abort")
    }

    @Test func `a decision with an unknown outcome is followed by an abort, which may find it`() {
        var commit = deciding()
        #expect(commit.receive([timeout]).text == "propose abort")
        var (aborted, silent) = (commit, commit)
        #expect(
            commit.receive([StepResult.Decision.committed(record: []).reply]).text == "acknowledge")
        #expect(aborted.receive([StepResult.Decision.aborted.reply]).text == "abort")
        #expect(
            (0..<3).map { _ in silent.receive([timeout]).text } == [
                "propose abort", "propose abort", "leave",
            ])
    }

    @Test func `a committed write is repeated, and never aborted`() {
        var commit = deciding()
        _ = commit.receive([StepResult.Decision.accepted.reply])
        #expect(
            commit.receive([stored, timeout]).steps == Steps(committed: [1])
                && commit.record(of: 1) == [9])
        #expect(
            (0..<3).map { _ in commit.receive([TransactionStep.lost]).text } == [
                "send", "send", "leave",
            ])
    }

    @Test(arguments: [(true, true, "abort"), (false, true, "commit 1"), (false, false, "give up")])
    func `a key without an intent`(needsMajority: Bool, hasOtherIntent: Bool, text: String) {
        var commit = make { $0.needsMajority = needsMajority }
        _ = commit.start()
        #expect(
            commit.receive([
                prepared(isReplicated: false), prepared(isReplicated: hasOtherIntent), released,
            ]).text == text)
    }
}

extension CommitProtocol.Effect {
    fileprivate var steps: CommitProtocol.Steps? {
        switch self {
        case .send(let steps), .acknowledge(let steps), .retry(let steps),
            .giveUpAtomicity(_, let steps):
            steps
        default: nil
        }
    }

    fileprivate var text: String {
        switch self {
        case .send: "send"
        case .acknowledge: "acknowledge"
        case .retry: "retry"
        case .giveUpAtomicity: "give up"
        case .decide(let writes): writes.map { "commit \($0.count)" } ?? "propose abort"
        case .abort: "abort"
        case .exceedDecision: "exceed"
        case .succeed: "succeed"
        case .fail(let failed): "fail \(failed.map(\.key))"
        case .leave: "leave"
        }
    }
}
