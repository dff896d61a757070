import MartletCausality
import MartletCommands
import MartletEssentials
import MartletObjects
import MartletRESP

/// The simplest store that the evaluator can run on: one replica of each key, and one writer.
struct ModelStore {
    /// Small, so that tests reach it.
    static let valueSizeMax = 1 << 20

    private var objects: [[UInt8]: Object] = [:]
    private var requestCount: UInt64 = 0
    var nowMs: UInt64
    var replySizeMax = RequestLimits.replySizeMaxFloor
    var collectionSizeMax = Self.valueSizeMax
    var valueSizeMax = Self.valueSizeMax
    var plainStringSizeMax: Int?
    var actor = Actor(rawValue: 1 << 48)
    var rules = WriteRules.level4

    init(nowMs: UInt64) { self.nowMs = nowMs }

    mutating func run(_ words: [[UInt8]]) -> Reply {
        switch Invocation.interpret(arguments: words) {
        case .failure(let reply): return reply
        case .key(let request): return run(request)
        case .session(let id, let arguments):
            return CommandTable.reply(to: id, arguments) ?? .error("ERR no session here")
        case .plan(var plan):
            var replies: [Reply] = []
            while true {
                switch plan.advance(replies: replies) {
                case .finished(let reply): return reply
                case .later: replies = []
                case .requests(let requests): replies = requests.map { run($0) }
                }
            }
        }
    }

    /// Runs a command whose arguments are separated by spaces.
    @discardableResult
    mutating func run(line: String) -> Reply {
        run(line.split(separator: " ").map { Array($0.utf8) })
    }

    mutating func run(_ request: KeyRequest) -> Reply {
        requestCount += 1
        // Like a forwarded request, it is parsed again from its arguments.
        guard case .key(let request) = Invocation.interpret(arguments: request.arguments) else {
            return .error("ERR the request cannot be forwarded")
        }
        let exists = objects[request.key] != nil
        var object = objects.removeValue(forKey: request.key) ?? Object()
        var input = EvaluationInput(
            object, nowMs: nowMs, valueSizeMax: valueSizeMax,
            collectionSizeMax: collectionSizeMax, randomSeed: requestCount)
        input.replySizeMax = replySizeMax
        input.plainStringSizeMax = plainStringSizeMax
        let outcome = request.operation.evaluate(input)
        if let mutation = outcome.mutation {
            let dot = Dot(actor: actor, counter: object.context.highestCounter(of: actor) + 1)
            let stamp = max(
                Timestamp(wallMs: nowMs), Timestamp(rawValue: object.latestStamp.rawValue + 1))
            object.write(mutation, dot: dot, stamp: stamp, nowMs: nowMs, rules: rules)
        }
        if exists || outcome.mutation != nil { objects[request.key] = object }

        return outcome.reply
    }

    /// Merges another replica's state of the key.
    mutating func merge(_ key: String, from other: ModelStore) {
        _ = objects[Array(key.utf8), default: Object()].merge(other.object(key) ?? Object())
    }

    func object(_ key: String) -> Object? { objects[Array(key.utf8)] }

    func value(_ key: String) -> Value? { objects[Array(key.utf8)]?.view(nowMs: nowMs)?.value }
}
