public import MartletRESP

/// A whole transaction as one request on its first key. The loop that serves that key is its
/// *host*, and drives it. From feature level 6 on.
///
/// On another node it takes effect only together with a receipt in that key, so the client's node
/// learns the outcome as for any forwarded write. It replies with a `Result`. After an error that
/// says "not done", the client's loop drives the transaction itself.
public enum ForwardedTransaction {
    /// On the wire: an array of an array with the reply, and of 1 if there is a receipt or else 0.
    public struct Result: StepSuccess {
        /// For the client. It may be an error of the transaction's own.
        public let output: Reply
        public let hasReceipt: Bool

        public init(output: Reply, hasReceipt: Bool) {
            (self.output, self.hasReceipt) = (output, hasReceipt)
        }

        public init?(success reply: Reply) {
            guard case .array(let parts) = reply, parts.count == 2,
                case .array(let inner) = parts[0],
                let output = inner.first
            else { return nil }
            self.init(output: output, hasReceipt: parts[1] == .integer(1))
        }

        public var reply: Reply { .array([.array([output]), .integer(hasReceipt ? 1 : 0)]) }
    }

    public static let declined = Reply.error(
        "TRYAGAIN", .notDone, "the transaction has to run on its client's loop")

    /// The arguments are the key, and the words that the sessions have made of the transaction.
    static let spec = CommandSpec(
        "martlet.transaction", arity: -4, group: .martlet, since: "0.5.0", flags: [.write],
        categories: [.write], keys: [KeySpec(at: 1, [.readWrite, .access, .update])],
        summary: "Run a transaction where its keys are", isInternal: true, run: .key { _ in body })

    private static let name = Array(spec.name.utf8)
    private static let body = KeyOperation(
        engine: .transaction, .readModifyWrite, workload: .constant,
        traits: [.noAccess, .isTransaction])

    public static func operation(_ words: [[UInt8]]) -> Operation {
        .command(ParsedCommand(spec.name, [name, []] + words, keyIndex: 1, body))
    }

    public static func words(of operation: Operation) -> ArraySlice<[UInt8]> {
        operation.nestedArguments.dropFirst(2)
    }

    /// Runs on the first key's branch, and replies `OK` or `declined`. Only the host can run it, so
    /// it is not in the command table.
    ///
    /// - Parameter number: the host's for the transaction.
    public static func receipt(_ result: Reply, of number: UInt64) -> Operation {
        let body = KeyOperation(
            engine: .receipt(result, of: number), .blindWrite, workload: .constant,
            traits: .noAccess)
        return .command(ParsedCommand("martlet.receipt", [[], []], keyIndex: 1, body))
    }
}
