internal import MartletObjects
internal import MartletRESP

/// `SORT`: reads the source and the weights, sorts, reads the outputs, and replies or stores.
struct SortPlan: MultiKeyCommand {
    private enum Stage: Sendable {
        case new, reading, weighing, sorting, fetching
        case storing(count: Int)
    }

    /// What a short element takes in a payload.
    private static let bytesPerElement = 8
    /// Storing so many short elements takes about the default memory budget.
    private static let storedCountMax = 1 << 20

    var isInScript = false
    private var options: SortOptions
    private var stage = Stage.new
    private var reader: ValueReader
    private var elements: [[UInt8]] = []
    /// The weights, and later the outputs.
    private var lookup = PatternLookup([], of: [], sizeMax: 0)
    /// The weights as numbers, unless the order is alphabetic.
    private var scores: [Double] = []
    private var sort = IncrementalSort(count: 0)

    init(_ options: SortOptions) {
        self.options = options
        reader = ValueReader([options.source])
    }

    /// A pattern finds no value in a key of another type. The other requests accept every type.
    var wrongTypeReply: Reply? { .null }

    /// A batch of lookups is short, but the last one leads on to the whole result.
    func elementCount(given replies: [Reply]) -> Int {
        switch stage {
        case .reading: ValueReader.size(of: replies) / Self.bytesPerElement
        case .weighing, .sorting, .fetching: lookup.finalCount
        case .new, .storing: 0
        }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        do {
            return try step(replies)
        } catch {
            return .finished(.error(error.text))
        }
    }

    private mutating func step(_ replies: [Reply]) throws(CommandFailure) -> MultiKeyPlan.Step {
        switch stage {
        case .new, .reading:
            stage = .reading
            if let step = reader.next() { return step }
            try begin(reader.value(in: replies[0]))
        case .weighing:
            let next = try lookup.advance(replies)
            if !options.isAlphabetic { try parseScores() }
            if let next { return next }
            sort = IncrementalSort(count: elements.count)
            stage = .sorting
        case .sorting:
            guard sort.advance(by: comparator) else { return .later }
            try fetch(sort.order[options.window(of: elements.count)].map { elements[$0] })
        case .fetching: return try lookup.advance(replies) ?? finish()
        case .storing(let count): return .finished(.integer(Int64(count)))
        }
        return try step([])
    }

    private mutating func begin(_ value: Value?) throws(CommandFailure) {
        var isReversed = options.isDescending
        switch value {
        case nil: break
        case .list(let items): elements = items
        case .sortedSet(let members): elements = members.sorted().map(\.member)
        case .set(let members):
            elements = members
            isReversed = false
            options.adaptToSet(isInScript: isInScript)
        case .string, .sparseString, .hash, .stream, .document: throw .wrongType
        }
        guard options.sorts else {
            if isReversed { elements.reverse() }
            return try fetch(Array(elements[options.window(of: elements.count)]))
        }
        // By default three replies are as much as `client-memory` lets one command hold.
        let sizeMax = options.weights.readsKeys ? 3 * options.replySizeMax : .max
        lookup = PatternLookup([options.weights], of: elements, sizeMax: sizeMax)
        stage = .weighing
    }

    private mutating func fetch(_ selected: [[UInt8]]) throws(CommandFailure) {
        var sizeMax = options.replySizeMax
        if options.destination != nil {
            // Patterns may multiply the source only up to what one command can carry.
            let countMax = max(selected.count, Self.storedCountMax)
            guard selected.count * options.outputs.count <= countMax else {
                throw CommandFailure(
                    "ERR SORT exceeds maximum allowed size (\(countMax) stored values)")
            }
            sizeMax = max(sizeMax, selected.reduce(0) { $0 + $1.count })
        }
        lookup = PatternLookup(options.outputs, of: selected, sizeMax: sizeMax)
        (elements, scores) = ([], [])
        stage = .fetching
    }

    /// Parses the weights that have arrived. A missing or empty one is zero.
    private mutating func parseScores() throws(CommandFailure) {
        for weight in lookup.values[scores.count..<lookup.knownCount] {
            let text = (weight ?? []).prefix { $0 != 0 }
            let number = Array(text.drop { $0 == 32 || 9...13 ~= $0 })
            guard let score = text.isEmpty ? 0 : Double(argument: number), !score.isSubnormal else {
                throw CommandFailure("ERR One or more scores can't be converted into double")
            }
            scores.append(score)
        }
    }

    /// Equal numbers are ordered by their elements. A missing text comes first.
    private var comparator: (Int, Int) -> Bool {
        { [elements, scores, options, weights = lookup.values] one, other in
            let (left, right) = options.isDescending ? (other, one) : (one, other)
            if options.isAlphabetic {
                guard let second = weights[right] else { return false }
                return weights[left]?.lexicographicallyPrecedes(second) ?? true
            }
            guard scores[left] == scores[right] else { return scores[left] < scores[right] }
            return elements[left].lexicographicallyPrecedes(elements[right])
        }
    }

    private mutating func finish() -> MultiKeyPlan.Step {
        guard let destination = options.destination else {
            return .finished(.array(lookup.values.map { $0.map { .bulk($0) } ?? .null }))
        }
        stage = .storing(count: lookup.values.count)
        // The last step runs on the loop, and so must have nothing to free.
        defer { lookup = PatternLookup([], of: [], sizeMax: 0) }
        return .each([destination], .store(.list(lookup.values.map { $0 ?? [] })))
    }
}
