import MartletEssentials
import MartletHistories
import MartletRESP

/// What clients have seen of one object, and whether some order explains it.
final class LogHistory {
    enum Kind: CaseIterable {
        /// One key, as in `RaceModel`.
        case key
        /// A lock that may expire at any time, and whose holders ask for their fencing tokens.
        case lock
        /// Accounts that transactions and plain commands use together.
        case bank
    }

    struct Call {
        /// Without the key, except in a bank, where each is a command of one transaction.
        let commands: [[String]]
        let startNs: UInt64
        var end: (ns: UInt64, reply: Reply)?
    }

    private struct State: Hashable {
        var key = RaceModel()
        var holder: String?
        /// The latest fencing token that was shown, and whose it is.
        var token: Int64 = 0
        var tokenHolder: String?
        /// Looked up and never iterated.
        var balances: [String: Int64] = [:]
    }

    let kind: Kind
    let name: String
    var calls: [Call] = []

    init(_ kind: Kind, name: String) { (self.kind, self.name) = (kind, name) }

    var accounts: [String] { (0..<3).map { "\(name):\($0)" } }

    /// Returns how many calls were judged, or what no order explains.
    func check() -> (judged: Int, defect: String?) {
        let judged = calls.compactMap { call in operation(of: call).map { (call, $0.operation) } }
        switch Linearizability(judged.map(\.1)).check(from: State()) {
        case .linearizable: return (judged.count, nil)
        case .undecided: return (0, nil)
        case .impossible(let index):
            let call = judged[index].0
            let reply = call.end.map { "\($0.reply)" } ?? "never"
            return (
                0,
                "\(name): no order explains \(call.commands) at \(call.startNs / 1000) µs, "
                    + "answered \(reply)"
            )
        }
    }

    /// Nil if the call has had no effect, and has shown nothing.
    private func operation(of call: Call) -> (
        operation: Linearizability<State>.Operation, isUnknown: Bool
    )? {
        guard let reply = RaceModel.comparable(call.end?.reply, of: call.commands[0][0]) else {
            return nil
        }
        let reads = ["GET", "MGET", "FENCE", "EXISTS", "PTTL", "LLEN", "SCARD"]
        if reply == nil, call.commands.allSatisfy({ reads.contains($0[0]) }) { return nil }
        let operation = Linearizability<State>.Operation(
            startNs: call.startNs, endNs: reply == nil ? nil : call.end?.ns
        ) { [kind] state in
            var state = state
            let modelled =
                switch kind {
                case .key: state.key.run(call.commands[0])
                case .lock: Self.runOnLock(call.commands[0], seen: reply, &state)
                case .bank: Reply.array(call.commands.map { Self.runOnBank($0, &state) })
                }
            return reply == nil || reply == modelled || reply.map { .array([$0]) } == modelled
                ? state : nil
        }
        return (operation, reply == nil)
    }

    /// A reply that shows the lock as free makes it so for good.
    private static func runOnLock(_ words: [String], seen: Reply?, _ state: inout State) -> Reply {
        switch (words[0], seen) {
        case ("SET", .null): return state.holder == nil ? .ok : .null
        case ("SET", _):
            state.holder = words[1]
            return .ok
        case ("GET", _):
            if seen == .null { state.holder = nil }
            return state.holder.map { .bulk(Array($0.utf8)) } ?? .null
        case ("FENCE", .integer(let token)):
            let isValid =
                state.holder == state.tokenHolder ? token == state.token : token > state.token
            guard state.holder != nil, isValid else { return .null }
            (state.token, state.tokenHolder) = (token, state.holder)
            return .integer(token)
        default:
            state.holder = nil
            return .null
        }
    }

    private static func runOnBank(_ words: [String], _ state: inout State) -> Reply {
        func read(_ account: String) -> Reply {
            state.balances[account].map { .bulk(Array("\($0)".utf8)) } ?? .null
        }
        switch words[0] {
        case "GET": return read(words[1])
        case "MGET": return .array(words.dropFirst().map(read))
        default:
            state.balances[words[1], default: 0] += Int64(words[2]) ?? 0
            return .integer(state.balances[words[1]] ?? 0)
        }
    }
}
