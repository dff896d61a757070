internal import HashSlots
internal import RESP

/// Commands that are sent together, without waiting for one another: see ``Martlet/execute(_:)``.
///
///     var pipeline = Pipeline()
///     pipeline.set("greeting", to: "hello")
///     pipeline.incr("visits")
///     let responses = try await client.execute(pipeline)
public struct Pipeline: Sendable {
    private struct Step {
        /// Where its words are in `bytes`, behind the line that counts them.
        let words: Range<Int>
        let wordCount: Int
        let slot: UInt16?
    }

    private static let names = (
        get: "GET".storedBytes, set: "SET".storedBytes, incr: "INCRBY".storedBytes,
        del: "DEL".storedBytes
    )

    private var bytes: [UInt8] = []
    private var steps: [Step] = []
    private(set) var isRead = true

    public init() {
        // A small one does not grow ten times on its way there.
        bytes.reserveCapacity(960)
        steps.reserveCapacity(16)
    }

    public var count: Int { steps.count }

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
        try Martlet.checkShareable(words)
        append(words.count, on: key, isRead: isRead) { for word in words { $0.appendWord(word) } }
    }

    private mutating func append(
        _ name: [UInt8], _ key: Key, _ argument: [UInt8]? = nil, isRead: Bool = false
    ) {
        append(argument == nil ? 2 : 3, on: key, isRead: isRead) { bytes in
            bytes.appendWord(name)
            bytes.appendWord(key.bytes)
            if let argument { bytes.appendWord(argument) }
        }
    }

    private mutating func append(
        _ wordCount: Int, on key: Key?, isRead: Bool, _ write: (inout [UInt8]) -> Void
    ) {
        bytes.appendHead("*", wordCount)
        let start = bytes.count
        write(&bytes)
        let slot = key.map { HashSlots.slot(of: $0.bytes) }
        steps.append(Step(words: start..<bytes.count, wordCount: wordCount, slot: slot))
        if !isRead { self.isRead = false }
    }

    /// A command goes with the first part whose node holds its key: so parts are few, and all
    /// commands on one key are in one of them.
    func divide(by slots: SlotTable) -> [Martlet.Part] {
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
        return parts.map { Martlet.Part(node: $0.node.map { slots.nodes[$0] }, places: $0.places) }
    }

    /// - Parameter part: nil for all of it.
    /// - Parameter options: of a `DCALL` around each command on a key.
    func encode(_ part: Martlet.Part?, options: [[UInt8]]) -> Command {
        guard part != nil || !options.isEmpty else {
            return Command(pipeline: bytes, count: count, node: nil, isRead: isRead)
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
        return Command(pipeline: encoded, count: places.count, node: part?.node, isRead: isRead)
    }
}

extension Martlet {
    /// Sends all commands at once, divided among the nodes that hold their keys, and returns a
    /// response for each, in their order. Those on one key take effect in that order, too.
    ///
    /// It is no transaction: each command succeeds, or has a ``Response/error(_:)``, by itself, and
    /// is not repeated then.
    public func execute(_ pipeline: Pipeline) async throws -> [Response] {
        guard tokens == nil || pipeline.isRead else {
            throw ClientError(.misuse, "the writes of a pipeline take no tokens", .notDone)
        }
        guard pipeline.count > 0 else { return [] }
        guard let slots = carrier.slots, !slots.isEverywhere else {
            return await responses(to: pipeline.encode(nil, options: options))
        }
        return await withTaskGroup(of: ([Int], [Response]).self) { group in
            for part in pipeline.divide(by: slots) {
                let command = pipeline.encode(part, options: options)
                group.addTask { (part.places, await responses(to: command)) }
            }
            var all = [Response](repeating: .null, count: pipeline.count)
            for await (places, responses) in group {
                for (place, response) in zip(places, responses) { all[place] = response }
            }
            return all
        }
    }

    private func responses(to command: Command) async -> [Response] {
        do throws(ClientError) {
            return try await carrier.carry(command, within: timeout).items().map { reply in
                guard case .error(let text) = reply else { return Response(reply) }
                return .error(ClientError(node: text, isRead: command.isRead))
            }
        } catch {
            return Array(repeating: .error(error), count: command.pipelined ?? 0)
        }
    }
}
