internal import MartletRESP

// DCALL [R r] [PR pr] [W w] [PW pw] [DW dw] [TIMEOUT ms] [ONCE token UNTIL unix-ms] [AFTER context]
//     DO command [argument]…
//
// What a client asks for one command, where many callers share a connection.

extension Invocation {
    /// The command's words are copied, and hashed, in one pass of the loop.
    private static let callWordsMax = 1 << 16

    static func call(_ arguments: some RequestArguments) throws(CommandFailure) -> Invocation {
        guard arguments.argumentCount <= callWordsMax else {
            throw CommandFailure("ERR DCALL takes at most \(callWordsMax - 1) arguments")
        }
        let options = try CallOptions(arguments)
        let words = MultiKeyPlan.words(arguments, from: options.end + 1)
        let unfit = CommandFailure("ERR DCALL takes a command that names its keys")
        guard let name = words.first, Keyword(name) != "dcall" else { throw unfit }
        var command: CommandID?
        var plan: MultiKeyPlan
        switch interpret(ArgumentList(words), CommandTable.clientNames, command: &command) {
        case .failure(let reply): return .failure(reply)
        case .session: throw unfit
        case .plan(let several):
            plan = several
            plan.consistency = options.consistency
        case .key(var request):
            request.consistency = options.consistency.overridden(
                by: request.consistency ?? ConsistencyOverride())
            if let seen = options.after, request.operation == .dynamoGet, options.token == nil {
                return .plan(MultiKeyPlan(.readAfter(try CausalRead(request, after: seen))))
            }
            if options.after == nil, options.token == nil { return .key(request) }
            plan = MultiKeyPlan(.single(request))
        }
        guard options.after == nil else {
            throw CommandFailure("ERR AFTER goes with DGET, and not with ONCE")
        }
        guard let token = options.token, let untilMs = options.untilMs else { return .plan(plan) }
        let call = try IdempotentCall(
            plan, words: words, token: token, untilMs: untilMs, options.consistency)
        return .plan(MultiKeyPlan(.once(call)))
    }
}

private struct CallOptions {
    var consistency = ConsistencyOverride()
    var token: [UInt8]?
    var untilMs: Int64?
    var after: [UInt8]?
    /// The place of `DO`.
    var end = 1

    init(_ arguments: some RequestArguments) throws(CommandFailure) {
        while arguments.keyword(end) != "do" {
            guard end + 2 < arguments.argumentCount else { throw .syntax }
            switch arguments.keyword(end) {
            case "once": token = arguments.argument(end + 1)
            case "until": untilMs = try arguments.requiredInteger(end + 1)
            case "after": after = arguments.argument(end + 1)
            default:
                try consistency.read(
                    ArgumentList([arguments.argument(end), arguments.argument(end + 1)]), from: 0,
                    allowed: [.r, .w, .pr, .pw, .dw, .timeout])
            }
            end += 2
        }
        guard (token == nil) == (untilMs == nil) else {
            throw CommandFailure("ERR ONCE and UNTIL go together")
        }
    }
}
