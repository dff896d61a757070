internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// What a `ForwardedTransaction` tells its host.
///
/// On the wire it is a header, and then the words of the commands. Numbers are varints, and byte
/// strings follow their length. Never reorder or reuse.
///
///     u8       1 a command, 2 a block, 3 a script
///     5 × u8   the client's quorums, by `Quorum.code`
///     5 × u8   those of its node's settings
///     u8       1 `CLIENT NO-TOUCH`, 2 it fails fast
///     …        the client's timeout in ms, or 0
///     …        a block: the number of words of each command. A script: its `Caller`
struct TransactionMessage {
    /// What a script's host must agree with.
    struct Caller {
        /// Of the topology that has the user's rules.
        let epoch: UInt64
        let userID: UInt64
        let userName: [UInt8]
        /// Names the code, since a function may be replaced.
        let code: [UInt8]
    }

    enum Body {
        case command([[UInt8]])
        case block([[[UInt8]]])
        case script([[UInt8]], Caller)
    }

    let body: Body
    let consistency: ConsistencyOverride
    private let settings: [UInt8]

    init(_ body: Body, _ consistency: ConsistencyOverride, _ rules: ConsistencyRules) {
        (self.body, self.consistency, settings) = (body, consistency, Self.settings(of: rules))
    }

    /// Whether a node with these rules gives it the quorums that its client's node would.
    func agrees(with rules: ConsistencyRules) -> Bool { settings == Self.settings(of: rules) }

    private static func settings(of rules: ConsistencyRules) -> [UInt8] {
        codes(of: rules.resolve(ConsistencyOverride()).quorums)
    }

    private static func codes(of quorums: Quorums) -> [UInt8] {
        Quorums.Name.allCases.map { (quorums[$0] ?? .default).code }
    }

    var words: [[UInt8]] {
        var header = [0] + Self.codes(of: consistency.quorums) + settings
        header.append((consistency.leavesUseUnchanged ? 1 : 0) | (consistency.failsFast ? 2 : 0))
        header.appendVarint(UInt64(consistency.timeoutMs ?? 0))
        switch body {
        case .command(let words):
            header[0] = 1
            return [header] + words
        case .block(let commands):
            header[0] = 2
            for words in commands { header.appendVarint(UInt64(words.count)) }
            return [header] + commands.joined()
        case .script(let words, let caller):
            header[0] = 3
            header.appendVarint(caller.epoch)
            header.appendVarint(caller.userID)
            header.appendSized(caller.userName)
            header.appendSized(caller.code)
            return [header] + words
        }
    }

    init(words: ArraySlice<[UInt8]>) throws(DecodingError) {
        var (reader, rest) = (ByteReader(words.first ?? []), words.dropFirst())
        var (wanted, settings) = (ConsistencyOverride(), [UInt8]())
        let kind = try reader.readByte()
        for name in Quorums.Name.allCases {
            guard let quorum = Quorum(code: try reader.readByte()) else { throw .invalid("quorum") }
            if quorum != .default { wanted.quorums[name] = quorum }
        }
        for _ in Quorums.Name.allCases { settings.append(try reader.readByte()) }
        let flags = try reader.readByte()
        (wanted.leavesUseUnchanged, wanted.failsFast) = (flags & 1 != 0, flags & 2 != 0)
        wanted.timeoutMs = Int(clamping: try reader.readVarint())
        (consistency, self.settings) = (wanted, settings)
        switch kind {
        case 1 where !rest.isEmpty: body = .command(Array(rest))
        case 2:
            var commands: [[[UInt8]]] = []
            while !rest.isEmpty {
                let count = Int(clamping: try reader.readVarint())
                guard 1...rest.count ~= count else { throw .invalid("number of words") }
                commands.append(Array(rest.prefix(count)))
                rest = rest.dropFirst(count)
            }
            body = .block(commands)
        case 3 where rest.count >= 3:
            let caller = try Caller(
                epoch: reader.readVarint(), userID: reader.readVarint(),
                userName: reader.readSized(),
                code: reader.readSized())
            body = .script(Array(rest), caller)
        default: throw .invalid("kind of a transaction")
        }
        try reader.finish()
    }
}
