internal import MartletHashSlots
internal import MartletRESP

/// Commands that are sent together, without waiting for one another: see ``Martlet/execute(_:)``.
///
///     var pipeline = Pipeline()
///     pipeline.set("greeting", to: "hello")
///     pipeline.incr("visits")
///     let name = pipeline.add(.get("name"))
///     let responses = try await client.execute(pipeline)
///     print(try responses[name] ?? "nobody")
///
/// ``Martlet/transaction(_:)`` sends the same commands between `MULTI` and `EXEC`.
public struct Pipeline: Sendable {
    private struct Step {
        /// Where its words are in `bytes`, behind the line that counts them.
        let words: Range<Int>
        let wordCount: Int
        let slot: UInt16?
        let isRead: Bool
        /// See `Command.valueCount`.
        let valueCount: Int
    }

    private static let names = (
        get: "GET".storedBytes, set: "SET".storedBytes, incr: "INCRBY".storedBytes,
        del: "DEL".storedBytes
    )

    private var bytes: [UInt8] = []
    private var steps: [Step] = []
    private(set) var isRead = true
    private var hasMultiKeyCommand = false

    /// Whether it may be divided among nodes. Commands are divided by their first key, so one with
    /// more keys could overtake a write to the others, or be overtaken.
    var isDivisible: Bool { isRead || !hasMultiKeyCommand }

    public init() {
        // A small one does not grow ten times on its way there.
        bytes.reserveCapacity(960)
        steps.reserveCapacity(16)
    }

    public var count: Int { steps.count }

    /// Appends a typed command. The handle finds its result among the responses.
    @discardableResult
    public mutating func add<Value>(_ operation: Operation<Value>) -> Handle<Value> {
        append(operation.words, on: operation.key, isRead: operation.isRead)
        return Handle(place: count - 1, decode: operation.decode)
    }

    public mutating func get(_ key: Key) { append(Self.names.get, key, isRead: true) }

    public mutating func set(_ key: Key, to value: some StoredValue) {
        append(Self.names.set, key, value.storedBytes)
    }

    public mutating func incr(_ key: Key, by amount: Int = 1) {
        append(Self.names.incr, key, amount.storedBytes)
    }

    public mutating func del(_ key: Key) { append(Self.names.del, key) }

    /// Any other command, as ``Martlet/command(words:on:isRead:)`` takes it. In cluster mode,
    /// put `DGLOBAL` before `SCAN`, `KEYS`, `RANDOMKEY` and `DBSIZE`: they are sent as they are.
    public mutating func command(
        words: [any StoredValue], on key: Key? = nil, isRead: Bool = false
    ) throws {
        let words = words.map(\.storedBytes)
        try CommandShape.checkShareable(words)
        append(words, on: key, isRead: isRead)
    }

    mutating func append(_ words: [[UInt8]], on key: Key?, isRead: Bool) {
        let key = key ?? CommandShape.key(in: words).map { Key($0) }
        if CommandShape.mayUseSeveralKeys(words) { hasMultiKeyCommand = true }
        append(words.count, on: key, isRead: isRead, valueCount: CommandShape.valueCount(of: words))
        {
            for word in words { $0.appendWord(word) }
        }
    }

    private mutating func append(
        _ name: [UInt8], _ key: Key, _ argument: [UInt8]? = nil, isRead: Bool = false
    ) {
        append(argument == nil ? 2 : 3, on: key, isRead: isRead, valueCount: isRead ? 1 : 0) {
            bytes in
            bytes.appendWord(name)
            bytes.appendWord(key.bytes)
            if let argument { bytes.appendWord(argument) }
        }
    }

    private mutating func append(
        _ wordCount: Int, on key: Key?, isRead: Bool, valueCount: Int,
        _ write: (inout [UInt8]) -> Void
    ) {
        bytes.appendHead("*", wordCount)
        let start = bytes.count
        write(&bytes)
        let slot = key.map { MartletHashSlots.slot(of: $0.bytes) }
        steps.append(
            Step(
                words: start..<bytes.count, wordCount: wordCount, slot: slot, isRead: isRead,
                valueCount: valueCount))
        if !isRead { self.isRead = false }
    }

    /// A command goes with the first part whose node holds its key: so parts are few, and all
    /// commands on one key are in one of them.
    func divide(by slots: SlotTable) -> [Part] {
        var parts: [(node: Int?, places: [Int])] = []
        for (place, step) in steps.enumerated() {
            let replicas = step.slot.map(slots.replicas) ?? []
            let part = parts.firstIndex { $0.node.map(replicas.contains) ?? replicas.isEmpty }
            if let part {
                parts[part].places.append(place)
            } else {
                parts.append((replicas.first, [place]))
            }
        }
        return parts.map { Part(node: $0.node.map { slots.nodes[$0] }, places: $0.places) }
    }

    /// - Parameter part: nil for all of it.
    /// - Parameter options: of a `DCALL` around each command on a key.
    func encode(_ part: Part?, options: [[UInt8]]) -> Command {
        guard part != nil || !options.isEmpty else {
            var command = Command(pipeline: bytes, count: count, node: nil, isRead: isRead)
            command.valueCount = steps.reduce(0) { $0 + $1.valueCount }
            return command
        }
        let places = part?.places ?? Array(steps.indices)
        let call = options.isEmpty ? [] : Command.call(options)
        var encoded: [UInt8] = []
        for place in places {
            let before = steps[place].slot == nil ? [] : call
            encoded.appendHead("*", before.count + steps[place].wordCount)
            for word in before { encoded.appendWord(word) }
            encoded += bytes[steps[place].words]
        }
        var command = Command(
            pipeline: encoded, count: places.count, node: part?.node, isRead: isRead)
        command.valueCount = places.reduce(0) { $0 + steps[$1].valueCount }
        return command
    }

    /// All commands between `MULTI` and `EXEC`.
    var transaction: Command {
        let (multi, exec) = (["MULTI".storedBytes], ["EXEC".storedBytes])
        return Command(
            pipeline: Command.encode(multi) + bytes + Command.encode(exec), count: count + 2,
            node: nil, isRead: isRead, slot: steps.lazy.compactMap(\.slot).first, name: "EXEC")
    }

    /// The first error among `responses`, with the outcome of all writes together; nil if there is
    /// none.
    func failure(in responses: [Response]) -> ClientError? {
        let errors = responses.map { response -> ClientError? in
            if case .error(let error) = response { error } else { nil }
        }
        guard let place = errors.firstIndex(where: { $0 != nil }), let first = errors[place]
        else { return nil }
        let writes = zip(steps, errors).filter { !$0.0.isRead }.map { $0.1?.outcome ?? .done }
        let message = "command \(place + 1) of \(count): \(first.message)"
        if errors.contains(where: { $0?.isPartlyDone ?? false })
            || writes.contains(.done) && writes.contains(.notDone)
        {
            return .partlyDone(first.code, message)
        }
        let outcome = writes.contains(.unknown) ? .unknown : writes.first ?? .notDone
        return ClientError(
            first.code, message, outcome,
            isRetryable: outcome == .notDone && errors.allSatisfy { $0?.isRetryable ?? true })
    }

    /// Sends the commands of `part`, or all. Only reads are split into batches: a later batch may
    /// go to another node, where it could overtake a write.
    fileprivate func send(_ part: Part?, by client: Martlet) async -> [Response] {
        let total = part?.places.count ?? count
        var replies: [MartletRESP.Reply] = []
        var failure: ClientError?
        if isRead {
            let read = BatchedRead(client: client, count: total) {
                steps[part?.places[$0] ?? $0].valueCount
            }
            (replies, failure) = await read.run { batch in
                guard batch.count < total else { return encode(part, options: client.options) }
                let places = batch.map { part?.places[$0] ?? $0 }
                return encode(
                    Part(node: part?.node, places: places), options: client.options)
            }
        } else {
            do throws(ClientError) {
                replies = try await client.send(encode(part, options: client.options)).items()
            } catch {
                failure = error
            }
        }
        let rest = failure.map {
            Array(repeating: Response.error($0), count: total - replies.count)
        }
        return replies.map { Response($0, isRead: isRead) } + (rest ?? [])
    }
}

extension Martlet {
    /// Sends all commands at once, divided among the nodes that hold their keys, and returns a
    /// response for each, in their order. Those on one key take effect in that order, too. To
    /// keep that order, a pipeline that writes and has a multi-key command goes to a single node.
    ///
    /// It is no transaction: each command succeeds, or has a ``Response/error(_:)``, by itself, and
    /// is not repeated then.
    public func execute(_ pipeline: Pipeline) async throws -> [Response] {
        guard tokens == nil || pipeline.isRead else {
            throw ClientError(.misuse, "a pipeline cannot use idempotency tokens", .notDone)
        }
        guard pipeline.count > 0 else { return [] }
        guard let slots = carrier.slots, !slots.isEverywhere, pipeline.isDivisible else {
            return await pipeline.send(nil, by: self)
        }
        return await withTaskGroup(of: ([Int], [Response]).self) { group in
            for part in pipeline.divide(by: slots) {
                group.addTask { (part.places, await pipeline.send(part, by: self)) }
            }
            var all = [Response](repeating: .null, count: pipeline.count)
            for await (places, responses) in group {
                for (place, response) in zip(places, responses) { all[place] = response }
            }
            return all
        }
    }
}
