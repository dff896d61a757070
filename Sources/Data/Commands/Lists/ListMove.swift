internal import MartletObjects
internal import MartletRESP

/// `LMOVE` and `RPOPLPUSH`. On one key they are one operation; this is the plan for two keys.
///
/// It reads the source's end and checks the destination's type, pops, and pushes. The pop comes
/// first because it decides which client gets the element. If the push fails, or the outcome of
/// either step is unknown, the element is put back, so an error may leave it twice. It is lost only
/// if this node stops between the steps or if putting it back fails too, and then the error has it.
///
/// The pop names the element that it expects, so that the element is known even if the reply is an
/// error. After a few races lost to other clients it takes whatever is there.
struct ListMove: MultiKeyCommand {
    private static let type = ListCommands.type

    static let all: [CommandSpec] = [
        CommandSpec(
            "lmove", arity: 5, type: type, since: "6.2.0", flags: [.write, .denyoom],
            keys: [
                KeySpec(at: 1, [.readWrite, .access, .delete]),
                KeySpec(at: 2, [.readWrite, .insert]),
            ],
            complexity: "O(1)",
            summary: "Move an element from an end of one list to an end of another",
            run: .keyOrPlan(rotate, plan)),
        CommandSpec(
            "rpoplpush", arity: 3, type: type, since: "1.2.0", flags: [.write, .denyoom],
            keys: [
                KeySpec(at: 1, [.readWrite, .access, .delete]),
                KeySpec(at: 2, [.readWrite, .insert]),
            ],
            complexity: "O(1)",
            summary: "Move an element from the tail of one list to the head of another",
            deprecation: Deprecation(since: "6.2.0", replacement: "`LMOVE ... RIGHT LEFT`"),
            run: .keyOrPlan(rotate, plan)),
        CommandSpec(
            "martlet.rotate", arity: 5, type: type, since: "0.2.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete, .insert])],
            summary: "Move an element within one list",
            isInternal: true,
            run: .key(rotate)),
        CommandSpec(
            "martlet.take", arity: -3, type: type, since: "0.2.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete])],
            summary: "Pop a list element that may have to be put back",
            isInternal: true,
            run: .key(take)),
        CommandSpec(
            "martlet.return", arity: 4, type: type, since: "0.2.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.readWrite, .insert])],
            summary: "Put back a list element, even if the list is full",
            isInternal: true,
            run: .key(putBack)),
    ]

    private static let attemptsMax = 3
    /// Bytes of an element that an error quotes. Escaped, they still fit a reply line.
    private static let quotedSizeMax = 8 << 10

    private enum Stage: Sendable {
        case new, checking
        case popping(expected: [UInt8]?, attempt: Int)
        case pushing([UInt8], usesReserve: Bool)
        case restoring([UInt8], cause: ErrorLine, attempt: Int)
    }

    private let source: [UInt8]
    private let destination: [UInt8]
    private let ends: (from: ListEnd, to: ListEnd)
    private var stage = Stage.new
    /// See `Reinsertion`.
    private var receipt: [UInt8]?

    init(_ source: [UInt8], _ destination: [UInt8], ends: (from: ListEnd, to: ListEnd)) {
        self.source = source
        self.destination = destination
        self.ends = ends
    }

    var handlesErrors: Bool { true }

    var outlivesClient: Bool {
        switch stage {
        case .new, .checking: false
        case .popping, .pushing, .restoring: true
        }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        switch stage {
        case .new:
            stage = .checking
            let peek = Operation("LINDEX", ends.from == .left ? "0" : "-1")
            return .requests([
                KeyRequest(key: source, operation: peek),
                KeyRequest(key: destination, operation: Operation("LLEN")),
            ])
        case .checking:
            guard case .bulk(let element) = replies[0] else { return Self.unchanged(replies[0]) }
            guard !replies[1].isError else { return Self.unchanged(replies[1]) }
            return pop(expecting: element, attempt: 1)
        case .popping(let expected, let attempt): return popped(replies[0], expected, attempt)
        case .pushing(let element, let usesReserve):
            guard let cause = replies[0].errorLine else { return .finished(.bulk(element)) }
            // A move adds no data, and the push has passed the check of the list's size.
            if cause.code == "DISKFULL", cause.outcome == .notDone, !usesReserve {
                stage = .pushing(element, usesReserve: true)
                let arguments = [Array(ends.to.rawValue.utf8), element]
                return .each([destination], Operation("martlet.return", arguments: arguments))
            }
            return restore(element, cause, attempt: 1)
        case .restoring(let element, let cause, let attempt):
            guard let failure = replies[0].errorLine else { return Self.restored(after: cause) }
            if failure.outcome == .notDone, attempt < Self.attemptsMax {
                // A node of an earlier release knows no receipts.
                if failure.code == "ERR" { receipt = nil }
                return restore(element, cause, attempt: attempt + 1)
            }
            return Self.lost(element, cause, failure)
        }
    }

    private mutating func pop(expecting element: [UInt8]?, attempt: Int) -> MultiKeyPlan.Step {
        stage = .popping(expected: element, attempt: attempt)
        let arguments =
            [Array(ends.from.rawValue.utf8)] + (element.map { [$0, Array("RECEIPT".utf8)] } ?? [])
        return .each([source], Operation("martlet.take", arguments: arguments))
    }

    private mutating func popped(_ reply: Reply, _ expected: [UInt8]?, _ attempt: Int)
        -> MultiKeyPlan.Step
    {
        var reply = reply
        if case .array(let parts) = reply, parts.count == 2, case .bulk(let bytes) = parts[1] {
            (reply, receipt) = (parts[0], bytes)
        }
        if case .bulk(let element) = reply {
            stage = .pushing(element, usesReserve: false)
            let push = Operation(ends.to == .left ? "LPUSH" : "RPUSH", arguments: [element])
            return .each([destination], push)
        }
        if case .array(let parts) = reply, case .bulk(let other) = parts.first {
            return pop(expecting: attempt < Self.attemptsMax ? other : nil, attempt: attempt + 1)
        }
        guard let expected, let cause = reply.errorLine, cause.outcome != .notDone else {
            return .finished(reply)
        }
        return restore(expected, cause, attempt: 1)
    }

    private mutating func restore(_ element: [UInt8], _ cause: ErrorLine, attempt: Int)
        -> MultiKeyPlan.Step
    {
        stage = .restoring(element, cause: cause, attempt: attempt)
        if let receipt {
            return .each(
                [source],
                Reinsertion.operation(end: ends.from.rawValue, receipt: receipt, [element]))
        }
        let arguments = [Array(ends.from.rawValue.utf8), element]
        return .each([source], Operation("martlet.return", arguments: arguments))
    }

    // MARK: Errors

    /// Ends with the reply to a read.
    private static func unchanged(_ reply: Reply) -> MultiKeyPlan.Step {
        .finished(reply.errorLine.map { .error($0.code, .notDone, $0.message) } ?? reply)
    }

    private static func restored(after cause: ErrorLine) -> MultiKeyPlan.Step {
        guard cause.outcome != .notDone else { return .finished(.error(cause.text)) }
        let notice = "the element was put back into the source list and may now exist twice: "
        return .finished(.error(cause.code, .unknown, notice + cause.message))
    }

    private static func lost(_ element: [UInt8], _ cause: ErrorLine, _ failure: ErrorLine)
        -> MultiKeyPlan.Step
    {
        let isCertain = cause.outcome == .notDone && failure.outcome == .notDone
        let quoted = element.prefix(quotedSizeMax).map { byte in
            0x20..<0x7F ~= byte && !"\"\\[".utf8.contains(byte)
                ? String(Unicode.Scalar(byte))
                : (byte < 16 ? "\\x0" : "\\x") + String(byte, radix: 16)
        }
        let message = """
            the element \(isCertain ? "is" : "may be") in neither list: moving it failed \
            (\(cause.code) \(cause.message)), and so did putting it back \
            (\(failure.code) \(failure.message)); it has \(element.count) bytes and begins \
            "\(quoted.joined())"
            """
        // Clients that go by the code alone would retry after most other codes.
        return .finished(.error("ERR", isCertain ? .partlyDone : .unknown, message))
    }

    // MARK: Parsers

    private static func ends(_ arguments: some RequestArguments) throws(CommandFailure) -> (
        from: ListEnd, to: ListEnd
    ) {
        guard arguments.argumentCount == 5 else { return (.right, .left) }
        return (try ListEnd(arguments.keyword(3)), try ListEnd(arguments.keyword(4)))
    }

    private static func plan(_ arguments: any RequestArguments) throws(CommandFailure) -> (
        any MultiKeyCommand
    )? {
        let (source, destination) = (arguments.argument(1), arguments.argument(2))
        return source == destination
            ? nil : ListMove(source, destination, ends: try ends(arguments))
    }

    private static func rotate(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (from, to) = try ends(arguments)
        return KeyOperation(.readModifyWrite, traits: .undoesRemoval) {
            input throws(CommandFailure) in
            guard let list = try input.list() else { return Outcome(.null) }
            let indices = from.indices(1, of: list)
            let element = list.element(at: indices.lowerBound)
            return Outcome(.bulk(element), .edit(.list([.remove(indices), to.push([element])])))
        }
    }

    /// `martlet.return key end element` pushes regardless of `value-max`: other clients may have
    /// filled the list since the pop, and merges may have taken it past the limit before.
    private static func putBack(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let end = try ListEnd(arguments.keyword(2))
        let element = arguments.argument(3)
        return KeyOperation(.readModifyWrite, payloadSize: element.count, traits: .undoesRemoval) {
            input throws(CommandFailure) in
            let count = try input.list()?.count ?? 0
            return Outcome(.integer(Int64(count + 1)), .edit(.list([end.push([element])])))
        }
    }

    /// `martlet.take key end [expected [RECEIPT]]` replies like a pop, or with an array of the
    /// element at that end if it is not the expected one. With `RECEIPT`, which earlier releases
    /// ignore, a popped element comes in an array with its receipt.
    private static func take(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let end = try ListEnd(arguments.keyword(2))
        let expected = arguments.argumentCount > 3 ? arguments.argument(3) : nil
        let wantsReceipt = arguments.argumentCount > 4
        // With this trait a full disk refuses it if it would refuse to take the element back.
        return KeyOperation(.readModifyWrite, traits: .undoesRemoval) {
            input throws(CommandFailure) in
            guard let list = try input.list() else { return Outcome(.null) }
            let indices = end.indices(1, of: list)
            let element = list.element(at: indices.lowerBound)
            guard element == expected ?? element else { return Outcome(.array([.bulk(element)])) }
            let reply: Reply =
                wantsReceipt
                ? .array([.bulk(element), Reinsertion.receipt(input)]) : .bulk(element)
            return Outcome(reply, .edit(.list([.remove(indices)])))
        }
    }
}
