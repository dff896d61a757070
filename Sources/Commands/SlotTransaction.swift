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
    var words: [[UInt8]] {
        var words = [[UInt8](decimal: Int64(watches.count))]
        for watch in watches { words += [watch.key, [UInt8](decimal: watch.version)] }
        for command in commands {
            let quorums = Quorums.Name.allCases.map { (command.quorums[$0] ?? .default).code }
            words += [quorums, [UInt8](decimal: Int64(command.words.count))] + command.words
        }
        return words
    }

    /// Reads what `words` has made of one, from the word at `index` on.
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

extension CommandTable {
    /// The keys that a command names, in their order; none for one that is not about keys. Where a
    /// command has too few words, those that stand in the places of keys.
    public static func keys(in words: [[UInt8]]) -> [[UInt8]] {
        guard let name = words.first, let container = find(Keyword(name), nil) else { return [] }
        var spec = container
        if !container.subcommands.isEmpty, words.count > 1,
            let subcommand = container.subcommand(Keyword(words[1]))
        {
            spec = subcommand
        }
        return spec.keys.flatMap { keys in
            keys.places(argumentCount: words.count).map { words[$0] }
        }
    }
}
