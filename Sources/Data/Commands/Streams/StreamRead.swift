internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// One attempt of `XREAD` or `XREADGROUP`. It replaces each `$` by the stream's last ID, so a copy
/// that has run waits for what follows that ID.
struct StreamRead: BlockingCommand {
    private enum Stage { case idle, checking, reading }

    private var options: StreamReadOptions
    /// The indices of the sources that this attempt reads.
    private var tried: [Int]
    private var stage = Stage.idle
    private var isRetry = false
    /// The replies of the first of `tried`.
    private var gathered: [Reply] = []
    private let replySizeMax: Int
    private var budget: ReplyBudget

    init(_ arguments: any RequestArguments, hasGroup: Bool) throws(CommandFailure) {
        options = try StreamReadOptions(arguments, hasGroup: hasGroup)
        tried = Array(options.sources.indices)
        replySizeMax = arguments.replySizeMax
        budget = ReplyBudget(sizeMax: replySizeMax)
        if options.timeoutMs != nil { try BlockingWait.check(keyCount: tried.count) }
    }

    var claims: Bool { options.claimMs != nil }
    var handlesErrors: Bool { true }
    var runsAlone: Bool { options.sources.count > 1 }

    var wait: BlockingWait? {
        guard let timeoutMs = options.timeoutMs else { return nil }
        let group = options.member?.group
        // A consumer's pending entries are returned at once.
        guard group == nil || options.sources.allSatisfy({ $0.after == nil }) else { return nil }
        let sources = distinct.map { options.sources[$0] }
        var wait = BlockingWait(
            keys: sources.map(\.key),
            wants: sources.map { group.map(BlockingWait.Want.group) ?? .entry(after: $0.after) },
            timeoutMs: timeoutMs)
        wait.pollMs = options.claimMs.map { UInt64(min(max($0 / 10, 50), 1000)) }
        return wait
    }

    /// The index of each key's first occurrence.
    private var distinct: [Int] {
        var seen: Set<[UInt8]> = []
        return options.sources.indices.filter { seen.insert(options.sources[$0].key).inserted }
    }

    mutating func restrict(to keys: [[UInt8]], isRetry: Bool) {
        let keys = Set(keys)
        let candidates = isRetry ? distinct : Array(options.sources.indices)
        tried = candidates.filter { keys.contains(options.sources[$0].key) }
        self.isRetry = isRetry
    }

    /// Entries that are delivered to a client that has gone stay pending, as in Redis.
    func abandon() {}

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch exchange(&stage, with: .idle) {
        case .idle:
            (gathered, budget) = ([], ReplyBudget(sizeMax: replySizeMax))
            guard let group = options.member?.group, tried.count > 1, !isRetry else {
                return read()
            }
            // Nothing is delivered if one of the groups is missing.
            stage = .checking
            let check = Operation("martlet.xcheck", arguments: [group])
            return .each(tried.map { options.sources[$0].key }, check)
        case .checking: return firstFailure(among: replies).map { .finished($0) } ?? read()
        case .reading:
            do throws(CommandFailure) {
                if tried.count > 1 { try budget.spend(on: replies) }
            } catch {
                // What a group has delivered stays pending.
                guard options.member != nil else { return .finished(.error(error.text)) }
                return .finished(ReplyBudget.error(sizeMax: replySizeMax, .partlyDone))
            }
            gathered += replies
            guard gathered.count == tried.count else { return read() }
            return .finished(finish(exchange(&gathered, with: [])))
        }
    }

    /// Reads up to the next repeated key, so that the budget is checked between its copies.
    private mutating func read() -> MultiKeyPlan.Step {
        stage = .reading
        let count = [UInt8](decimal: options.countMax)
        var seen: Set<[UInt8]> = []
        let batch = tried[gathered.count...].prefix {
            seen.insert(options.sources[$0].key).inserted
        }
        let claim = options.claimMs.map { [[UInt8](decimal: $0)] } ?? []
        let requests = batch.map { options.sources[$0] }.map { source in
            if source.wantsLast, source.after == nil {
                return KeyRequest(
                    key: source.key, operation: Operation("XREVRANGE", "+", "-", "COUNT", "1"))
            }
            let id = Array((source.after?.description ?? (options.member == nil ? "$" : ">")).utf8)
            let mode = Array((options.awaitsAck ? "ACK" : "NOACK").utf8)
            let operation =
                options.member.map {
                    Operation(
                        "martlet.deliver",
                        arguments: [$0.group, $0.consumer, id, count, mode] + claim)
                } ?? Operation("martlet.xread", arguments: [id, count])
            return KeyRequest(key: source.key, operation: operation)
        }
        return .requests(requests)
    }

    private mutating func finish(_ replies: [Reply]) -> Reply {
        var found: [Reply] = []
        for (index, reply) in zip(tried, replies) {
            // In an empty stream, any entry is a new one.
            if options.sources[index].wantsLast, reply == .array([]) {
                options.sources[index].after = .zero
                continue
            }
            if case .array = reply { found += [.bulk(options.sources[index].key), reply] }
            if case .bulk(let id) = reply {
                options.sources[index].after = StreamID(argument: id[...])
            }
        }
        // Entries that a group has handed out must reach the client, whatever other keys replied.
        if found.isEmpty || options.member == nil, let failure = firstFailure(among: replies) {
            return failure
        }
        return found.isEmpty ? .nullArray : .keyed(found)
    }

    /// One with an unknown outcome goes before all others.
    private func firstFailure(among replies: [Reply]) -> Reply? {
        let failures = zip(tried, replies).compactMap { failure($1, on: options.sources[$0].key) }
        return failures.first { $0.errorLine?.outcome != .notDone } ?? failures.first
    }

    private func failure(_ reply: Reply, on key: [UInt8]) -> Reply? {
        if isRetry, options.member == nil, reply == .error(CommandFailure.wrongType.text) {
            return nil
        }
        guard case .integer = reply else { return reply.isError ? reply : nil }
        let names = [key, options.member?.group ?? []].map { String(decoding: $0, as: UTF8.self) }
        let failure = CommandFailure(
            "NOGROUP No such key '\(names[0])' or consumer group '\(names[1])' in XREADGROUP with "
                + "GROUP option")
        return .error(failure.text)
    }
}
