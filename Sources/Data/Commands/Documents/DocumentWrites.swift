internal import MartletDocuments
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands that set, merge and remove values of any kind.
enum DocumentWrites {
    enum Condition { case always, ifAbsent, ifPresent }

    static func set(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        var (condition, index) = (Condition.always, 4)
        while index < arguments.argumentCount {
            switch arguments.keyword(index) {
            case .nx where condition == .always: condition = .ifAbsent
            case .xx where condition == .always: condition = .ifPresent
            // It asks Redis to round the numbers of arrays.
            case "fpha" where index + 1 < arguments.argumentCount:
                index += 1
                guard arguments.keyword(index) == "fp64" else {
                    throw CommandFailure("ERR an FPHA other than FP64 is not supported")
                }
            case "format" where index + 1 < arguments.argumentCount:
                index += 1
                guard ["json", "string"].contains(arguments.keyword(index)) else {
                    throw CommandFailure("ERR a FORMAT other than JSON is not supported")
                }
            default: throw .syntax
            }
            index += 1
        }
        let (path, value) = (try arguments.path(2), try arguments.json(3))
        return write(arguments) { [condition] input throws(CommandFailure) in
            if condition == .ifPresent, !input.exists { return Outcome(.null) }
            var draft = try draft(input, first: path, members: [path].members)
            if path.isRoot, condition == .ifAbsent, input.exists { return Outcome(.null) }
            let isSet = try draft.set(path, to: value, path.isRoot ? .always : condition)
            return try draft.outcome(isSet ? .ok : .null)
        }
    }

    /// One key's part of `JSON.MSET`: `martlet.json key CHECK|SET path value [path value …]`.
    static func setMany(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        var (paths, values) = (PathList(), [JSONText]())
        for index in stride(from: 3, to: arguments.argumentCount - 1, by: 2) {
            paths.append(try arguments.path(index))
            values.append(try arguments.json(index + 1))
        }
        let isCheck = arguments.keyword(2) == "check"
        return KeyOperation(.readModifyWrite, payloadSize: arguments.size(from: 3)) {
            [paths, values] input throws(CommandFailure) in
            var draft = try draft(input, first: paths.first, members: paths.members)
            var editor = ValueEditor(draft.text)
            for (path, value) in zip(paths, values) where !editor.set(path, to: value) {
                try draft.apply(editor.splices)
                guard try draft.set(path, to: value, .always) else { throw .noValue(at: path) }
                editor = ValueEditor(draft.text)
            }
            try draft.apply(editor.splices)
            let outcome = try draft.outcome(.ok)
            return isCheck ? Outcome(.null) : outcome
        }
    }

    /// For setting paths that depend on `members`.
    private static func draft(_ input: EvaluationInput, first: JSONPath?, members: [[UInt8]]?)
        throws(CommandFailure) -> DocumentDraft
    {
        if first?.isRoot == true { return try DocumentDraft(replacing: input) }
        guard let draft = try DocumentDraft(input, members: members) else {
            throw CommandFailure("ERR new objects must be created at the root")
        }
        return draft
    }

    static func merge(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (path, patch) = (try arguments.path(2), try arguments.json(3))
        let kind = patch.kind(of: patch.root)
        return write(arguments) { input throws(CommandFailure) in
            // A patch of the root writes only the members that it names.
            let patchesRoot = path.isRoot && kind == .object
            let names = patchesRoot ? patch.children(of: patch.root).map { patch[$0.name] } : nil
            var draft: DocumentDraft
            if patchesRoot, let existing = try DocumentDraft(input, members: names) {
                draft = existing
            } else {
                draft = try Self.draft(input, first: path, members: [path].members)
            }
            let (matches, text) = (try draft.matches(of: path), draft.text)
            // As in Redis, a new value is stored as it is given, with its nulls.
            if matches.isEmpty {
                guard try draft.set(path, to: patch, .always) else { return Outcome(.null) }
            } else {
                try DocumentDraft.checkDepth((matches.map(\.depth).max() ?? 0) + patch.depth)
                let outer = matches.map { Splice($0.value, with: []) }.outermost.map(\.range)
                try draft.checkSize(outer.count * patch.bytes.count)
                try draft.apply(outer.map { Splice($0, with: text.merging(patch, into: $0)) })
                // Matches within others are patched afterwards, if their places still exist.
                let starts = Set(outer.map(\.lowerBound))
                for match in matches
                where (kind == .object || kind == .array)
                    && !starts.contains(match.value.lowerBound)
                {
                    try draft.spend(match.depth * (text.bytes.count + draft.text.bytes.count))
                    guard let value = draft.text.counterpart(of: match.value, in: text) else {
                        continue
                    }
                    try draft.apply([Splice(value, with: draft.text.merging(patch, into: value))])
                }
            }
            return try draft.outcome(.ok)
        }
    }

    static func delete(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(2)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            if path.isRoot, try input.document() != nil { return Outcome(.integer(1), .delete) }
            guard var draft = try DocumentDraft(input, members: [path].members) else {
                return Outcome(.integer(0))
            }
            let removed = try draft.matches(of: path).map { Splice($0.whole, with: []) }.outermost
            try draft.apply(draft.text.removing(removed.map(\.range)))
            return try draft.outcome(.integer(Int64(removed.count)))
        }
    }

    /// Empties arrays and objects, and sets numbers to 0.
    static func clear(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let path = try arguments.path(2)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            guard var draft = try DocumentDraft(input, members: [path].members) else {
                throw .noDocument
            }
            let text = draft.text
            let splices = try draft.matches(of: path).map(\.value).compactMap { value -> Splice? in
                switch text.kind(of: value) {
                case .array, .object: value.inner.isEmpty ? nil : Splice(value.inner, with: [])
                case .number:
                    text.number(value)?.value == 0 ? nil : Splice(value, with: Array("0".utf8))
                case .null, .boolean, .string: nil
                }
            }.outermost
            try draft.apply(splices)
            return try draft.outcome(.integer(Int64(splices.count)))
        }
    }

    static func write(_ arguments: ArgumentList, evaluate: @escaping KeyOperation.Evaluator)
        -> KeyOperation
    {
        KeyOperation(.readModifyWrite, payloadSize: arguments.size(from: 2), evaluate: evaluate)
    }
}

extension DocumentDraft {
    /// Replaces the path's matches, or adds its last name to an object. Returns whether it has.
    fileprivate mutating func set(
        _ path: JSONPath, to value: JSONText, _ condition: DocumentWrites.Condition
    ) throws(CommandFailure) -> Bool {
        let found = condition == .ifAbsent && !path.isDefinite ? [] : try matches(of: path)
        if let depth = found.lazy.map(\.depth).max() {
            guard condition != .ifAbsent else { return false }
            if depth > 0 { try Self.checkDepth(depth + value.depth) }
            try apply(found.map { Splice($0.value, with: value.bytes) })
            return true
        }
        guard condition != .ifPresent else { return false }
        guard let (parentPath, last) = path.definiteEnd else {
            throw CommandFailure(
                "ERR wrong static path: only a path of names and indices can create a value")
        }
        guard case .name(let name) = last else {
            throw CommandFailure("ERR array index out of range")
        }
        guard let parent = try matches(of: parentPath).first, text.kind(of: parent.value) == .object
        else { return false }
        try Self.checkDepth(parent.depth + 1 + value.depth)
        let member = Array("\"".utf8) + name + "\":".utf8 + value.bytes
        try apply([text.appending(member, to: parent.value)])
        return true
    }
}
