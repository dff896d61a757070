internal import MartletDocuments
internal import MartletRESP

/// `JSON.MGET`. A key without a document, or without a value at a legacy path, is null.
struct MultiDocumentGet: MultiKeyCommand {
    private var keys: KeyBatches
    private let read: Operation
    private var values: [Reply] = []
    private var budget: ReplyBudget
    private let absences: [Reply]

    init(_ arguments: any RequestArguments) throws(CommandFailure) {
        let path = try arguments.path(arguments.argumentCount - 1)
        keys = KeyBatches(arguments, from: 1, keyCount: arguments.argumentCount - 2)
        // Such a path could be taken for an option.
        let isOption = Keyword(path.text) == "noescape"
        read = Operation("JSON.GET", arguments: [isOption ? ".".utf8 + path.text : path.text])
        budget = ReplyBudget(sizeMax: arguments.replySizeMax)
        absences = [CommandFailure.wrongType, .noValue(at: path)].map { .error($0.text) }
    }

    var runsAlone: Bool { false }
    var handlesErrors: Bool { true }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        let found = replies.map { absences.contains($0) ? Reply.null : $0 }
        if let error = found.first(where: \.isError) { return .finished(error) }
        do {
            try budget.spend(on: found)
        } catch {
            return .finished(.error(error.text))
        }
        values += found
        if let batch = keys.next() { return .each(batch, read) }
        defer { values = [] }
        return .finished(.array(values))
    }
}

/// `JSON.MSET`. It checks the changes of all keys before it writes any.
struct MultiDocumentSet: MultiKeyCommand {
    /// Their requests are started in one pass of the loop.
    private static let countMax = 16_384

    /// Each key once, with its paths and values in turn.
    private var changes: [(key: [UInt8], pairs: [[UInt8]])] = []
    private var steps = ["CHECK", "SET"][...]

    init(_ arguments: any RequestArguments) throws(CommandFailure) {
        guard arguments.argumentCount % 3 == 1 else {
            throw CommandFailure("ERR wrong number of arguments for 'json.mset' command")
        }
        guard arguments.argumentCount / 3 <= Self.countMax else {
            throw CommandFailure("ERR JSON.MSET sets at most \(Self.countMax) values")
        }
        var places: [[UInt8]: Int] = [:]
        for index in stride(from: 1, to: arguments.argumentCount, by: 3) {
            let key = arguments.argument(index)
            let place = places[key] ?? changes.count
            if place == changes.count { changes.append((key, [])) }
            places[key] = place
            changes[place].pairs += [arguments.argument(index + 1), arguments.argument(index + 2)]
        }
        if changes.count == 1 { steps.removeFirst() }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        guard let step = steps.popFirst() else { return .finished(.ok) }
        return .requests(
            changes.map { key, pairs in
                let operation = Operation("martlet.json", arguments: [Array(step.utf8)] + pairs)
                return KeyRequest(key: key, operation: operation)
            })
    }
}
