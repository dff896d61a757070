internal import MartletDocuments
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands that read documents.
enum DocumentReads {
    static func get(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        var (layout, paths, pathCount, index) = (JSONLayout(), PathList(), 0, 2)
        var seen = Set<[UInt8]>()
        while index < arguments.argumentCount {
            let value = index + 1 < arguments.argumentCount ? arguments.argument(index + 1) : nil
            var count = 2
            switch (arguments.keyword(index), value) {
            case ("indent", let value?): layout.indent = value
            case ("newline", let value?): layout.newline = value
            case ("space", let value?): layout.space = value
            case ("format", .some): throw CommandFailure("ERR FORMAT is not supported")
            case ("noescape", _): count = 1
            default:
                if seen.insert(arguments.argument(index)).inserted {
                    paths.append(try arguments.path(index))
                }
                pathCount += 1
                count = 1
            }
            index += count
        }
        if paths.isEmpty { paths.append(.legacyRoot) }
        let (members, areNamed) = (paths.members, pathCount > 1)
        return KeyOperation(.read) { [layout, paths] input throws(CommandFailure) in
            // Not `notDocument`, because `JSON.MGET` of feature level 5 compares the whole text.
            if input.exists, input.typeName != DocumentValue.typeName { throw .wrongType }
            guard var draft = try DocumentDraft(input, members: members) else {
                return Outcome(.null)
            }
            let sizeMax = input.replySizeMax
            let text = try draft.text(at: paths, areNamed: areNamed, sizeMax: sizeMax)
            guard let formatted = layout.format(text, sizeMax: sizeMax) else {
                throw .replyTooLarge(sizeMax: sizeMax)
            }
            return Outcome(.bulk(formatted))
        }
    }

    static func type(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(2)
        return KeyOperation(.read) { input throws(CommandFailure) in
            var reply = Reply.null
            if var draft = try DocumentDraft(input, members: [path].members) {
                let names = try draft.matches(of: path).map { draft.text.typeName(of: $0.value) }
                reply =
                    path.isLegacy
                    ? names.first.map(Reply.bulk) ?? .null : .array(names.map(Reply.bulk))
            }
            return Outcome(.versioned([reply, .array([reply])]))
        }
    }

    static func length(of kind: JSONText.Kind) -> CommandImplementation.KeyParser {
        { arguments throws(CommandFailure) in
            let path = try arguments.path(2)
            let absence: CommandFailure =
                kind == .object ? .noValue(of: kind, at: path, exists: false) : .noDocument
            return inspect(
                kind, at: path, absence: path.isLegacy ? nil : absence, namesKind: kind != .array
            ) { text, value in
                .integer(Int64(text.string(value)?.count ?? text.count(of: value)))
            }
        }
    }

    static func keys(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(2)
        return inspect(
            .object, at: path, absence: path.isLegacy ? nil : .noDocument, namesKind: false
        ) { text, value in
            .array(text.children(of: value).map { .bulk(text.unescaped($0.name)) })
        }
    }

    static func index(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (path, wanted) = (try arguments.path(2), try arguments.json(3))
        let (start, stop) = (try arguments.arrayIndex(4, or: 0), try arguments.arrayIndex(5, or: 0))
        return inspect(.array, at: path, absence: .noValue(at: path), namesKind: true) {
            text, array in
            let count = text.count(of: array)
            let first = start < 0 ? start + count : min(start, count - 1)
            let end = stop <= 0 ? stop + count : stop
            let found = text.children(of: array).enumerated().first { index, element in
                first <= index && index < end
                    && text.isEqual(element.value, to: wanted.root, of: wanted)
            }
            return .integer(Int64(found?.offset ?? -1))
        }
    }

    static func resp(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(2)
        return KeyOperation(.read) { input throws(CommandFailure) in
            guard var draft = try DocumentDraft(input, members: [path].members) else {
                return Outcome(.null)
            }
            var budget = input.makeReplyBudget()
            let matches = try draft.matches(of: path).prefix(path.isLegacy ? 1 : .max)
            let replies = try matches.map { match throws(CommandFailure) in
                try draft.text.reply(for: match.value, depth: match.depth, &budget)
            }
            guard path.isLegacy else { return Outcome(.array(replies)) }
            guard let first = replies.first else { throw .noValue(at: path) }
            return Outcome(first)
        }
    }

    /// `JSON.DEBUG MEMORY`: the bytes of the compact text.
    static func memory(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(3)
        return KeyOperation(.read) { input throws(CommandFailure) in
            guard var draft = try DocumentDraft(input, members: [path].members) else {
                return Outcome(path.isLegacy ? .integer(0) : .array([]))
            }
            let sizes = try draft.matches(of: path).map { Reply.integer(Int64($0.value.count)) }
            guard path.isLegacy else { return Outcome(.array(sizes)) }
            guard let first = sizes.first else { throw .noValue(at: path) }
            return Outcome(first)
        }
    }

    /// A command that replies with something about each match of one kind, and null for the others.
    ///
    /// - Parameters:
    ///   - absence: the error for an absent key; nil to reply null.
    ///   - namesKind: whether the error for a legacy path's value of another kind names that.
    private static func inspect(
        _ kind: JSONText.Kind, at path: JSONPath, absence: CommandFailure?, namesKind: Bool,
        _ reply: @escaping @Sendable (JSONText, Range<Int>) -> Reply
    ) -> KeyOperation {
        KeyOperation(.read) { input throws(CommandFailure) in
            guard var draft = try DocumentDraft(input, members: [path].members) else {
                if let absence { throw absence }
                return Outcome(.null)
            }
            let (matches, text) = (try draft.matches(of: path), draft.text)
            guard path.isLegacy else {
                var budget = input.makeReplyBudget()
                let replies = try matches.map { match throws(CommandFailure) -> Reply in
                    guard text.kind(of: match.value) == kind else { return .null }
                    try budget.spend(bytes: match.value.count)
                    return reply(text, match.value)
                }
                return Outcome(.array(replies))
            }
            guard let value = matches.first?.value else {
                guard kind == .object else { throw .noValue(at: path) }
                return Outcome(.null)
            }
            guard text.kind(of: value) == kind else {
                guard namesKind else { throw .noValue(of: kind, at: path, exists: true) }
                throw .wrongKind(text.typeName(of: value), expected: kind)
            }
            return Outcome(reply(text, value))
        }
    }
}

extension DocumentDraft {
    /// What `JSON.GET` replies.
    ///
    /// - Parameter areNamed: whether the paths are the names of an object.
    fileprivate mutating func text(at paths: PathList, areNamed: Bool, sizeMax: Int)
        throws(CommandFailure)
        -> [UInt8]
    {
        let isLegacy = paths.areLegacy
        if isLegacy, !areNamed, paths[0].isRoot { return text.bytes }
        var result: [UInt8] = []
        result.reserveCapacity(paths[0].isRoot ? text.bytes.count + 2 : 0)
        for path in paths {
            if areNamed {
                result += (result.isEmpty ? "{\"" : ",\"").utf8
                result.append(escaping: path.text)
                result += "\":".utf8
            }
            let matches = try matches(of: path).prefix(isLegacy ? 1 : .max)
            guard !isLegacy || !matches.isEmpty else { throw .noValue(at: path) }
            if !isLegacy { result.append(UInt8(ascii: "[")) }
            for index in matches.indices {
                guard result.count + matches[index].value.count <= sizeMax else {
                    throw .replyTooLarge(sizeMax: sizeMax)
                }
                if index > 0 { result.append(UInt8(ascii: ",")) }
                result += text.bytes[matches[index].value]
            }
            if !isLegacy { result.append(UInt8(ascii: "]")) }
        }
        if areNamed { result.append(UInt8(ascii: "}")) }
        return result
    }
}

extension JSONNumber {
    var reply: Reply {
        guard case .integer(let integer) = self else { return .double(value) }
        return Int64(exactly: integer).map(Reply.integer) ?? .bulk(text)
    }
}

extension JSONText {
    /// What `JSON.RESP` replies.
    fileprivate func reply(for value: Range<Int>, depth: Int, _ budget: inout ReplyBudget)
        throws(CommandFailure) -> Reply
    {
        let kind = kind(of: value)
        try budget.spend(bytes: kind == .string ? value.count : 0)
        switch kind {
        case .null: return .null
        case .boolean: return .simple(String(decoding: bytes[value], as: UTF8.self))
        case .number: return number(value)?.reply ?? .null
        case .string: return .bulk(unescaped(value.inner))
        case .array, .object:
            try DocumentDraft.checkDepth(depth + 1)
            var items = [Reply.simple(kind == .array ? "[" : "{")]
            for child in children(of: value) {
                if kind == .object {
                    try budget.spend(bytes: child.name.count)
                    items.append(.bulk(unescaped(child.name)))
                }
                items.append(try reply(for: child.value, depth: depth + 1, &budget))
            }
            return .array(items)
        }
    }
}
