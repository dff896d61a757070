internal import MartletAccessControl
internal import MartletCommands
public import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Running the `ForwardedTransaction`s of other loops and nodes, which have checked the commands'
/// permissions.
extension ClientDesk {
    /// - Parameter number: the shard's for it.
    public func runForwarded(_ request: Request, number: UInt64) {
        let done = { [self] (reply: Reply) in host.instruct(.transactionEnded(number, reply)) }
        guard
            let message = try? TransactionMessage(
                words: ForwardedTransaction.words(of: request.operation)),
            message.agrees(with: rules), !isFollowing, dataRefusal == nil,
            let transaction = makeTransaction(message, in: request.key.database),
            transaction.keys.first == request.key, !transaction.isLinearizable
        else { return done(ForwardedTransaction.declined) }
        transaction.body = HostedBody(
            of: transaction, receipt: request.ticket == nil ? nil : number)
        transaction.done = done
        scheduler.submit(transaction, in: TransactionLane())
    }

    private func makeTransaction(_ message: TransactionMessage, in database: Database)
        -> Transaction?
    {
        func make(
            _ body: any TransactionBody, _ keys: [ObjectKey], mayWrite: Bool = true, size: Int
        ) -> Transaction {
            Transaction(
                body, keys: keys, mayWrite: mayWrite, size: size, consistency: message.consistency,
                self, nil)
        }
        func size(of words: [[UInt8]]) -> Int { words.reduce(0) { $0 + $1.count } }
        switch message.body {
        case .command(let words):
            let invocation = Invocation.interpret(arguments: words)
            guard case .plan(let plan) = invocation,
                case .transaction(let scope) = planner.plan(
                    plan, ArgumentList(words), size: size(of: words), in: database),
                let run = CommandRun(invocation, named: scope.name, in: database)
            else { return nil }
            return make(run, scope.keys.map(\.objectKey), size: size(of: words))
        case .block(let commands):
            var (items, keys) = ([CommandList.Item](), [ObjectKey]())
            for words in commands {
                guard let item = CommandList.Item(words, in: database) else { return nil }
                items.append(item)
                keys += CommandTable.keys(in: words).map { ObjectKey($0, in: database) }
            }
            return make(
                CommandList(items, watches: [], scripts: nil), keys,
                size: commands.reduce(0) { $0 + size(of: $1) })
        case .script(let words, let caller):
            guard let id = CommandTable.find(words[0])?.id, id.runsScript,
                let call = try? ScriptCall(id, words, in: database), let user = user(of: caller),
                let program = program(for: call, code: caller.code)
            else { return nil }
            let script = ScriptTransaction(forwardedBy: user, self)
            let transaction = make(
                script.body(for: call, program), call.declaredKeys,
                mayWrite: !call.isReadOnly && !program.isReadOnly, size: size(of: words))
            transaction.script = script
            return transaction
        }
    }

    /// Nil unless this loop has the user's rules, or later ones.
    private func user(of caller: TransactionMessage.Caller) -> User? {
        guard host.topology.epoch >= caller.epoch, !configuration.isRecoveringACL,
            let user = users[caller.userName], user.id == caller.userID
        else { return nil }
        return user
    }

    /// Fetches what this node lacks, for the next call.
    private func program(for call: ScriptCall, code: [UInt8]) -> ScriptDesk.Program? {
        if let program = try? scripts.program(for: call), program.code == code { return program }
        scripts.fetch(for: call) {}
        return nil
    }
}

/// Makes a body's reply a `ForwardedTransaction.Result`, and records that as a receipt.
private struct HostedBody: TransactionBody {
    private unowned let transaction: Transaction
    private var inner: any TransactionBody
    /// The shard's number for the transaction; nil if its client is on this node.
    private let receipt: UInt64?
    /// Set while the receipt is being recorded.
    private var result: Reply?

    init(of transaction: Transaction, receipt: UInt64?) {
        (self.transaction, inner, self.receipt) = (transaction, transaction.body, receipt)
    }

    var isAtLastStep: Bool { receipt == nil ? inner.isAtLastStep : result != nil }

    mutating func restart() {
        inner.restart()
        result = nil
    }

    mutating func advance(_ replies: [Reply]) -> TransactionBodyStep {
        if let result {
            return replies == [.ok] ? .finished(result) : .aborted(ForwardedTransaction.declined)
        }
        // Its client's loop charges its memory, and aborts it if the client is killed.
        if transaction.isLong, transaction.script != nil {
            return .aborted(TransactionForwarder.needsClient)
        }
        switch inner.advance(replies) {
        case .finished(let output):
            // One without an effect can simply run again.
            guard let receipt, transaction.hasEffects else { return .finished(Self.result(output)) }
            let (key, reply) = (transaction.keys[0], Self.result(output, hasReceipt: true))
            result = reply
            let request = KeyRequest(
                key: key.bytes, operation: ForwardedTransaction.receipt(reply, of: receipt),
                database: key.database)
            return .requests([request], command: "exec")
        case .aborted(let output) where !ScriptTransaction.declines(output):
            return .aborted(Self.result(output))
        case let step: return step
        }
    }

    private static func result(_ output: Reply, hasReceipt: Bool = false) -> Reply {
        ForwardedTransaction.Result(output: output, hasReceipt: hasReceipt).reply
    }
}
