internal import MartletPlacement
internal import MartletRESP

/// Options for one command, for callers that share a connection.
///
///     DCALL [R r] [PR pr] [W w] [PW pw] [DW dw] [TIMEOUT ms] [ONCE token UNTIL unix-ms]
///         [AFTER context] DO command [argument]…
enum CallCommand {
    /// The arguments are copied and hashed in one pass of the loop.
    private static let argumentsMax = 1 << 16

    static func parse(_ arguments: any RequestArguments) throws(CommandFailure) -> Invocation {
        guard arguments.argumentCount <= argumentsMax else {
            throw CommandFailure("ERR DCALL takes at most \(argumentsMax - 1) arguments")
        }
        let options = try CallOptions(arguments)
        let inner = arguments.arguments(from: options.end + 1)
        let unfit = CommandFailure("ERR DCALL takes a command that names its keys")
        guard let name = inner.first, Keyword(name) != "dcall" else { throw unfit }
        var command: CommandID?
        var plan: MultiKeyPlan
        var quorums = options.consistency.quorums
        func invocation(of plan: consuming MultiKeyPlan) -> Invocation {
            plan.namedQuorums = quorums
            return .plan(plan)
        }
        switch Invocation.interpret(
            ArgumentList(inner, replySizeMax: arguments.replySizeMax), CommandTable.clientIndex,
            command: &command)
        {
        case .failure(let reply): return .failure(reply)
        case .session: throw unfit
        case .plan(let several):
            plan = several
            plan.consistency = options.consistency
        case .key(var request):
            request.consistency = options.consistency.overridden(
                by: request.consistency ?? ConsistencyOverride())
            quorums = request.consistency?.quorums ?? quorums
            if let seen = options.after, request.operation.engineOperation == .dynamoGet,
                options.token == nil
            {
                return invocation(of: MultiKeyPlan(CausalRead(request, after: seen)))
            }
            if options.after == nil, options.token == nil { return .key(request) }
            plan = MultiKeyPlan(SingleRequest(request: request))
        }
        guard options.after == nil else {
            throw CommandFailure("ERR AFTER is only valid with DGET, and cannot be used with ONCE")
        }
        guard let token = options.token, let untilMs = options.untilMs else {
            return invocation(of: plan)
        }
        guard plan.wait == nil else { throw CommandFailure("ERR ONCE takes no blocking command") }
        let call = try IdempotentCall(
            plan, arguments: inner, token: token, untilMs: untilMs, options.consistency)
        return invocation(of: MultiKeyPlan(call))
    }
}

/// A single-key command as the plan of `DCALL ONCE`.
struct SingleRequest: MultiKeyCommand {
    let request: KeyRequest

    var runsAlone: Bool { false }
    var isSingleOperation: Bool { true }

    func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        replies.first.map { .finished($0) } ?? .requests([request])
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
            throw CommandFailure("ERR ONCE and UNTIL must be used together")
        }
    }
}
