internal import MartletDocuments
internal import MartletEssentials
internal import MartletRESP

/// Commands that change numbers, Booleans, strings and arrays in place.
enum DocumentUpdates {
    // MARK: Scalars

    static func increment(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        try calculate(arguments, { $0.addingReportingOverflow($1) }, { $0 + $1 })
    }

    static func multiply(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        try calculate(arguments, { $0.multipliedReportingOverflow(by: $1) }, { $0 * $1 })
    }

    /// As with `INCR`, an integer result must fit 64 bits with a sign.
    private static func calculate(
        _ arguments: ArgumentList,
        _ onIntegers: @escaping @Sendable (Int128, Int128) -> (Int128, overflow: Bool),
        _ onReals: @escaping @Sendable (Double, Double) -> Double
    ) throws(CommandFailure) -> KeyOperation {
        let (path, given) = (try arguments.path(2), try arguments.json(3))
        guard let operand = given.number(given.root) else {
            throw CommandFailure("ERR the operand is not a number")
        }
        // RESP2 has the results as JSON, and RESP3 as an array even for a legacy path.
        let reply: @Sendable ([Reply]) -> Reply = { results in
            let texts = results.map { result -> [UInt8] in
                if case .integer(let integer) = result { return [UInt8](decimal: integer) }
                if case .double(let real) = result { return JSONNumber.real(real).text }
                return Array("null".utf8)
            }
            let list = Array("[".utf8) + texts.joined(separator: ",".utf8) + "]".utf8
            let last = results.lastIndex { $0 != .null }.map { texts[$0] } ?? []
            return .versioned([.bulk(path.isLegacy ? last : list), .array(results)])
        }
        return update(.number, at: path, arguments, reply: reply) {
            text, value, _ throws(CommandFailure) in
            let number = text.number(value) ?? .integer(0)
            var result = JSONNumber.real(onReals(number.value, operand.value))
            if case (.integer(let left), .integer(let right)) = (number, operand) {
                guard case (let exact, false) = onIntegers(left, right),
                    Int64(exactly: exact) != nil
                else {
                    throw CommandFailure("ERR numeric overflow: result is not a 64-bit integer")
                }
                result = .integer(exact)
            }
            guard result.value.isFinite else {
                throw CommandFailure("ERR numeric overflow: result is not a number")
            }
            return (result.reply, [Splice(value, with: result.text)])
        }
    }

    static func toggle(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(2)
        return update(.boolean, at: path, arguments) { text, value, _ in
            let isOn = text.bytes[value].first == UInt8(ascii: "f")
            let word = Array(String(isOn).utf8)
            let reply: Reply = path.isLegacy ? .bulk(word) : .integer(isOn ? 1 : 0)
            return (reply, [Splice(value, with: word)])
        }
    }

    static func appendToString(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = arguments.argumentCount > 3 ? try arguments.path(2) : .legacyRoot
        let given = try arguments.json(min(3, arguments.argumentCount - 1))
        guard let count = given.string(given.root)?.count else {
            throw .wrongKind(given.typeName(of: given.root), expected: .string)
        }
        let added = given[given.root.inner]
        return update(.string, at: path, arguments) { text, value, _ in
            let end = value.upperBound - 1
            let length = text.unescaped(value.inner).count + count
            return (.integer(Int64(length)), [Splice(end..<end, with: added)])
        }
    }

    // MARK: Arrays

    static func append(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        try add(from: 3, of: arguments, at: nil)
    }

    static func insert(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        try add(from: 4, of: arguments, at: arguments.arrayIndex(3, or: 0))
    }

    /// - Parameter index: nil for the end.
    private static func add(from first: Int, of arguments: ArgumentList, at index: Int?)
        throws(CommandFailure) -> KeyOperation
    {
        let (path, elements) = (try arguments.path(2), try arguments.jsonElements(from: first))
        let addedCount = arguments.argumentCount - first
        return update(.array, at: path, arguments) { text, value, depth throws(CommandFailure) in
            try DocumentDraft.checkDepth(depth + 1 + elements.depth)
            let count = text.count(of: value)
            let place = index.map { $0 < 0 ? $0 + count : $0 } ?? count
            guard 0...count ~= place else { throw CommandFailure("ERR index out of bounds") }
            let start =
                place < count ? text.elements(place...place, of: value).lowerBound : nil
            let splice =
                start.map { Splice($0..<$0, with: elements.bytes + ",".utf8) }
                ?? text.appending(elements.bytes, to: value)
            return (.integer(Int64(count + addedCount)), [splice])
        }
    }

    static func pop(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        guard arguments.argumentCount < 4 || arguments.keyword(2) != "format" else {
            throw CommandFailure("ERR FORMAT is not supported")
        }
        guard arguments.argumentCount <= 4 else { throw .syntax }
        let (path, index) = (try arguments.path(2), try arguments.arrayIndex(3, or: -1))
        return update(.array, at: path, arguments) { text, value, _ in
            let count = text.count(of: value)
            guard count > 0 else { return (.null, []) }
            let place = index < 0 ? max(0, index + count) : min(index, count - 1)
            let element = text.elements(place...place, of: value)
            return (.bulk(text[element]), text.removing([element]))
        }
    }

    static func trim(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(2)
        let (start, stop) = (try arguments.arrayIndex(3, or: 0), try arguments.arrayIndex(4, or: 0))
        return update(.array, at: path, arguments) { text, value, _ in
            let (all, count) = (value.inner, text.count(of: value))
            let first = start < 0 ? max(0, start + count) : start
            let last = min(stop < 0 ? max(0, stop + count) : stop, count - 1)
            guard first <= last else { return (.integer(0), [Splice(all, with: [])]) }
            let kept = text.elements(first...last, of: value)
            let cuts = [all.lowerBound..<kept.lowerBound, kept.upperBound..<all.upperBound]
            return (.integer(Int64(last - first + 1)), cuts.map { Splice($0, with: []) })
        }
    }

    // MARK: All of them

    /// Changes each match of one kind, and has null for the others. A legacy path needs at least
    /// one such match, and has only the result of the last.
    private static func update(
        _ kind: JSONText.Kind, at path: JSONPath, _ arguments: ArgumentList,
        reply: (@Sendable ([Reply]) -> Reply)? = nil, _ change: @escaping MatchUpdate.Change
    ) -> KeyOperation {
        DocumentWrites.write(arguments) { input throws(CommandFailure) in
            guard var draft = try DocumentDraft(input, members: [path].members) else {
                throw .noDocument
            }
            let matches = try draft.matches(of: path)
            let fitting = matches.indices.filter { draft.text.kind(of: matches[$0].value) == kind }
            if path.isLegacy, fitting.isEmpty {
                throw .noValue(of: kind, at: path, exists: !matches.isEmpty)
            }
            var update = MatchUpdate(matches, budget: input.makeReplyBudget(), change)
            let results = try update.apply(to: fitting, in: &draft)
            let last = fitting.last.map { results[$0] } ?? .null
            return try draft.outcome(reply?(results) ?? (path.isLegacy ? last : .array(results)))
        }
    }
}

extension JSONText {
    /// From the start of the first of these elements to the end of the last.
    fileprivate func elements(_ indices: ClosedRange<Int>, of array: Range<Int>) -> Range<Int> {
        var (start, end) = (0, 0)
        for (index, element) in children(of: array).prefix(indices.upperBound + 1).enumerated() {
            if index == indices.lowerBound { start = element.value.lowerBound }
            end = element.value.upperBound
        }
        return start..<end
    }
}
