public import MartletRESP

/// What a session has to do with a request, as far as the request alone tells.
///
/// What is rare and large is boxed: every command is moved about in this type.
public enum Invocation: Sendable {
    /// One operation on one key: for the key's coordinator.
    case key(KeyRequest)
    /// A command on several keys: a sequence of such operations.
    indirect case plan(MultiKeyPlan)
    /// About the connection, the server or the cluster: carried out by the session, which gets all
    /// arguments; the arity has been checked.
    case session(CommandID, [[UInt8]])
    /// Refused: an error to be answered at once.
    case failure(Reply)

    /// Reads the command that stands in `parser`.
    ///
    /// - Parameter command: which one it is; left alone where there is none of that name.
    public static func interpret(
        _ parser: RequestParser, command: inout CommandID?
    ) -> Invocation {
        interpret(parser, CommandTable.clientIndex, command: &command)
    }

    public static func interpret(_ parser: RequestParser) -> Invocation {
        var command: CommandID?
        return interpret(parser, command: &command)
    }

    /// Reads a request that a peer forwarded: also steps of plans, which clients cannot name.
    public static func interpret(arguments: [[UInt8]]) -> Invocation {
        guard !arguments.isEmpty else { return .failure(.error("ERR empty command")) }
        var command: CommandID?
        return interpret(ArgumentList(arguments), CommandTable.peerIndex, command: &command)
    }

    /// Reads a command that a client's script calls. There must be at least one argument.
    public static func interpret(ofScript arguments: ArgumentList) -> Invocation {
        var command: CommandID?
        let invocation = interpret(arguments, CommandTable.clientIndex, command: &command)
        guard case .plan(var plan) = invocation else { return invocation }
        plan.adaptToScript()
        return .plan(plan)
    }

    static func interpret(
        _ arguments: some RequestArguments, _ index: CommandIndex, command: inout CommandID?
    ) -> Invocation {
        guard let slot = index.find(arguments, at: 0) else {
            return .failure(.error(unknownCommand(arguments)))
        }
        command = slot.id
        switch slot.shortcut {
        case .get
        where arguments.argumentCount == 2 && arguments.argumentSize(1) <= KeyRequest.keySizeMax:
            return .key(KeyRequest(key: arguments.argument(1), operation: .get))
        case .set
        where arguments.argumentCount == 3 && arguments.argumentSize(1) <= KeyRequest.keySizeMax:
            let operation = Operation.set(arguments.argument(2))
            return .key(KeyRequest(key: arguments.argument(1), operation: operation))
        case .get, .set, .none: return parse(arguments, as: slot.id, index, command: &command)
        }
    }

    /// Resolves the subcommand, checks the arity and calls the spec's parser.
    @inline(never)
    private static func parse(
        _ arguments: some RequestArguments, as id: CommandID, _ index: CommandIndex,
        command: inout CommandID?
    ) -> Invocation {
        let spec = index.specs[Int(id.rawValue)]
        if !spec.subcommands.isEmpty, arguments.argumentCount > 1 {
            guard let subcommand = spec.subcommand(arguments.keyword(1)) else {
                let name = text(arguments, 1, sizeMax: 128)
                let container = text(arguments, 0).uppercased()
                return .failure(.error("ERR unknown subcommand '\(name)'. Try \(container) HELP."))
            }
            command = subcommand.id
            return parse(arguments, as: subcommand.id, index, command: &command)
        }
        guard spec.accepts(argumentCount: arguments.argumentCount) else {
            return .failure(.error(spec.arityFailure.text))
        }
        do {
            switch spec.implementation {
            case .key(let parser):
                return .key(try request(spec, arguments, parser, ofClient: index.hidesInternal))
            case .plan(let parser):
                try checkKeys(spec, arguments)
                return .plan(MultiKeyPlan(try parser(arguments)))
            case .keyOrPlan(let keyParser, let planParser):
                try checkKeys(spec, arguments)
                if let plan = try planParser(arguments) { return .plan(MultiKeyPlan(plan)) }
                return .key(try request(spec, arguments, keyParser, ofClient: index.hidesInternal))
            case .wrapper(let parser): return try parser(arguments)
            case .session, .sessionAlone, .reply:
                try checkKeys(spec, arguments)
                return .session(id, arguments.arguments(from: 0))
            }
        } catch {
            return .failure(.error(error.text))
        }
    }

    private static func request(
        _ spec: CommandSpec, _ arguments: some RequestArguments,
        _ parser: CommandImplementation.KeyParser, ofClient: Bool
    ) throws(CommandFailure) -> KeyRequest {
        var all = arguments.arguments(from: 0)
        if let order = spec.fieldOrder { all = order.canonical(all) }
        var body = try parser(ArgumentList(all))
        // A client's large reply is streamed, so no worker has to build all of it.
        if ofClient, body.elements != nil { body.elementCount = nil }
        guard let keyIndex = spec.keyIndex, keyIndex < all.count else { throw spec.arityFailure }
        guard all[keyIndex].count <= KeyRequest.keySizeMax else { throw .keyTooLarge }
        if spec.keys[0].access.isSuperset(of: [.readWrite, .delete]) {
            body.traits.insert(.removesData)
        }
        // Release fe9185f finds the key of a forwarded OBJECT or MEMORY only in upper case.
        if !spec.isInternal {
            uppercase(&all[0])
            if spec.isSubcommand { uppercase(&all[1]) }
        }
        let command = ParsedCommand(spec.name, all, keyIndex: keyIndex, body)
        // The size of a value is checked when the command is evaluated.
        let sizeMax = max(KeyRequest.payloadSizeMax, body.payloadSize)
        guard spec.isInternal || command.payloadSize <= sizeMax else {
            throw CommandFailure("ERR command exceeds maximum allowed size (\(sizeMax) bytes)")
        }
        return KeyRequest(
            key: all[keyIndex], operation: .command(command), consistency: body.consistency)
    }

    private static func uppercase(_ name: inout [UInt8]) {
        for index in 0..<name.count where name[index] &- UInt8(ascii: "a") < 26 {
            name[index] &= ~0x20
        }
    }

    private static func checkKeys(
        _ spec: CommandSpec, _ arguments: some RequestArguments
    ) throws(CommandFailure) {
        for keys in spec.keys {
            for index in keys.indices(in: arguments)
            where arguments.argumentSize(index) > KeyRequest.keySizeMax {
                throw .keyTooLarge
            }
        }
    }

    // MARK: Unknown commands

    /// Redis' text, which shows the beginning of what came.
    private static func unknownCommand(_ arguments: some RequestArguments) -> String {
        /// Bytes shown of the name, and of all the rest together.
        let sizeMax = 128
        var shown = ""
        var index = 1
        while index < arguments.argumentCount, shown.utf8.count < sizeMax {
            let left = sizeMax - shown.utf8.count
            shown += "'\(text(arguments, index, sizeMax: left))' "
            index += 1
        }
        let name = text(arguments, 0, sizeMax: sizeMax)
        guard !name.lowercased().hasPrefix("ft."), !name.lowercased().hasPrefix("json.") else {
            return ErrorLine.defusing("ERR unknown command '\(name)': it is not supported")
        }
        return "ERR unknown command '\(name)', with args beginning with: \(shown)"
    }

    /// The beginning of an argument, up to its first NUL.
    private static func text(
        _ arguments: some RequestArguments, _ index: Int, sizeMax: Int = .max
    ) -> String {
        let bytes = arguments.argument(index).prefix(sizeMax).prefix { $0 != 0 }
        return String(decoding: bytes, as: UTF8.self)
    }
}
