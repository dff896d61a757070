internal import MartletEssentials
public import MartletPlacement
internal import MartletRESP

/// The commands of a `MULTI` … `EXEC` whose keys are in one slot, for the coordinator of that slot
/// to carry out with no command of anybody else between them.
public struct SlotTransaction: Sendable, Equatable {
    /// A key that must not have changed since the client began to watch it.
    public struct Watch: Sendable, Equatable {
        public var key: [UInt8]
        /// What `Operation.version` answered then.
        public var version: Int64

        public init(key: [UInt8], version: Int64) {
            self.key = key
            self.version = version
        }
    }

    /// A command on keys, in its own words.
    public struct Command: Sendable, Equatable {
        public var words: [[UInt8]]
        /// Numbers, all of them: the node that a client is connected to resolves them.
        public var quorums: Quorums

        public init(words: [[UInt8]], quorums: Quorums) {
            self.words = words
            self.quorums = quorums
        }
    }

    public var watches: [Watch]
    public var commands: [Command]

    public init(watches: [Watch] = [], commands: [Command] = []) {
        self.watches = watches
        self.commands = commands
    }

    /// Bytes of all words.
    public var size: Int {
        commands.reduce(0) { $0 + $1.words.reduce(0) { $0 + $1.count } }
    }
}

/// How a transaction travels to its coordinator: behind the command's name and a key of the slot,
///
///     number of watches, { key, version }…, { quorums (5 codes), number of words, words… }…
extension SlotTransaction {
    var arguments: [[UInt8]] {
        var arguments = [[UInt8](decimal: Int64(watches.count))]
        for watch in watches { arguments += [watch.key, [UInt8](decimal: watch.version)] }
        for command in commands {
            let quorums = Quorums.Name.allCases.map { (command.quorums[$0] ?? .default).code }
            arguments += [quorums, [UInt8](decimal: Int64(command.words.count))] + command.words
        }
        return arguments
    }

    /// Parses that encoding, starting at the argument at `index`.
    init(_ arguments: some RequestArguments, from index: Int) throws(CommandFailure) {
        self.init()
        var index = index
        let end = arguments.argumentCount
        func count(times size: Int) throws(CommandFailure) -> Int {
            guard index < end, let count = arguments.integer(index), count >= 0,
                count <= (end - index - 1) / size
            else { throw .syntax }
            index += 1
            return Int(count)
        }
        for _ in 0..<(try count(times: 2)) {
            let version = try arguments.requiredInteger(index + 1)
            watches.append(Watch(key: arguments.argument(index), version: version))
            index += 2
        }
        while index < end {
            let quorums = try Self.quorums(arguments.argument(index))
            index += 1
            let wordCount = try count(times: 1)
            guard wordCount > 0 else { throw .syntax }
            let words = (index..<index + wordCount).map { arguments.argument($0) }
            commands.append(Command(words: words, quorums: quorums))
            index += wordCount
        }
    }

    private static func quorums(_ codes: [UInt8]) throws(CommandFailure) -> Quorums {
        var quorums = Quorums()
        guard codes.count == Quorums.Name.allCases.count else { throw .syntax }
        for (name, code) in zip(Quorums.Name.allCases, codes) {
            guard let quorum = Quorum(code: code) else { throw .syntax }
            quorums[name] = quorum
        }
        return quorums
    }
}
