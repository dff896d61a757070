internal import MartletRESP

extension MultiKeyPlan {
    /// Nil for a command that is not on several keys. The number of words is right.
    init?(_ id: CommandID, _ arguments: some RequestArguments) throws(CommandFailure) {
        let count = arguments.argumentCount
        switch id {
        case .mget: self.init(.collect, on: WordList(arguments, from: 1))
        case .del where count > 2, .unlink where count > 2:
            self.init(.sum(.delete), on: WordList(arguments, from: 1))
        case .exists where count > 2:
            self.init(.sum(.exists), on: WordList(arguments, from: 1))
        case .touch where count > 2: self.init(.sum(.touch), on: WordList(arguments, from: 1))
        case .mset: self.init(.assign, on: try Self.pairs("mset", arguments))
        case .msetNX: self.init(.assignAllOrNone, on: try Self.pairs("msetnx", arguments))
        case .bitOp: self.init(.combine(try BitwiseCombination(arguments)))
        case .lcs: self.init(.compare(try SubsequenceRequest(arguments)))
        case .rename, .renameNX, .copy: self.init(.transfer(try Transfer(id, arguments)))
        default: return nil
        }
    }

    static func words(_ arguments: some RequestArguments, from first: Int) -> [[UInt8]] {
        (first..<arguments.argumentCount).map { arguments.argument($0) }
    }

    /// Keys and values in turns.
    private static func pairs(
        _ name: String, _ arguments: some RequestArguments
    ) throws(CommandFailure) -> WordList {
        guard arguments.argumentCount % 2 == 1 else {
            throw CommandFailure("ERR wrong number of arguments for '\(name)' command")
        }
        return WordList(arguments, from: 1)
    }
}
