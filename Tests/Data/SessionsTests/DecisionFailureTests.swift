import MartletCommands
import MartletEngineInterface
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletSessions

@Suite struct DecisionFailureTests {

    private static let timeout = Reply.error("NOQUORUM", .notDone, "too few replicas responded")

    /// Runs a transaction on two keys, whose steps succeed. Its decisions get these replies, the
    /// last one repeatedly.
    private func run(at level: FeatureLevel = .lowest, isStrict: Bool = false, decisions: [Reply])
        throws
        -> (reply: Reply?, commits: Int)
    {
        var (reply, commits, decisions) = (Reply?.none, 0, decisions[...])
        try SessionHarness.run(level: level) { harness in
            var settings = SessionSettings()
            settings.consistencyMode = .ordered
            harness.desk.configure(settings)
            let items = ["a", "b"].compactMap {
                CommandRun(
                    .key(KeyRequest(key: Array($0.utf8), operation: .set([1]))), named: "set",
                    in: .zero)
            }.map(CommandList.Item.command)
            // A follower's batch is strict whatever its keys are.
            let body: any TransactionBody =
                isStrict
                ? CheckpointedBatch(source: [1], from: [], to: [], items)
                : CommandList(items, watches: [], scripts: nil)
            let transaction = Transaction(
                body, keys: [], mayWrite: true, size: 0, for: harness.connect().session)
            transaction.mayRunUnprotected = true
            transaction.done = { reply = $0 }
            harness.desk.scheduler.submit(transaction, in: TransactionLane())
            harness.settle()
            while let request = harness.requests.first {
                let kind = request.operation.transactionStep?.kind
                if case .commit = kind { commits += 1 }
                let answer = kind.map(success) ?? decisions[decisions.startIndex]
                if kind == nil, decisions.count > 1 { decisions.removeFirst() }
                try harness.answer(harness.requestedKeys[0], answer)
            }
        }
        return (reply, commits)
    }

    private func success(of kind: TransactionStep.Kind) -> Reply {
        switch kind {
        case .begin: StepResult.Begin.locked.reply
        case .run(let operation, _):
            StepResult.Run(output: .ok, hasWrites: operation.kind != .read, hasLaterClock: false)
                .reply
        case .prepare: StepResult.Prepare(.record([1]), isReplicated: true).reply
        case .commit: StepResult.Commit.branchStored.reply
        case .release: StepResult.Release.released.reply
        case .commitTogether: StepResult.CommitTogether.declined.reply
        }
    }

    /// The default atomicity is `available` at level 5, and `majority` in a new cluster.
    @Test(arguments: [FeatureLevel.fifth, .sixth])
    func `replicated intents are never committed without a decision`(level: FeatureLevel) throws {
        let result = try run(at: level, decisions: [TransactionStep.unavailable])
        #expect(result.commits == 0 && result.reply?.isError == (level == .sixth))
    }

    @Test(arguments: [(false, timeout), (true, timeout), (true, TransactionStep.unavailable)])
    func `a slow majority or a strict key fails the transaction`(isStrict: Bool, error: Reply)
        throws
    {
        let result = try run(isStrict: isStrict, decisions: [error])
        #expect(result.commits == 0)
        #expect(result.reply?.errorLine?.code == "NOQUORUM")
        #expect(result.reply?.errorLine?.outcome == .notDone)
    }

    @Test func `a refused decision is proposed again`() throws {
        let decisions = [Self.timeout, StepResult.Decision.accepted.reply]
        #expect(try run(decisions: decisions).reply == .array([.ok, .ok]))
    }

    @Test func `a proposal that may be stored leaves the outcome unknown`() throws {
        let decisions = [.error("NOQUORUM", .unknown, "late"), TransactionStep.unavailable]
        let result = try run(decisions: decisions)
        #expect(result.commits == 0)
        #expect(result.reply?.errorLine?.code == "NOQUORUM")
        #expect(result.reply?.errorLine?.outcome == .unknown)
    }
}
