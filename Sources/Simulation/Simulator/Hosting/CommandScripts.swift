internal import MartletEssentials
internal import MartletHashing
internal import MartletRESP
internal import MartletScriptInterface

/// Stands in for Lua. A script is a list of commands between semicolons, and returns their replies,
/// or the first error.
///
/// `$0+3` is the first reply plus 3, and `SLEEP ms` computes for that long.
final class CommandScripts: ScriptInterpreter {
    private let loop: VirtualLoop

    init(_ loop: VirtualLoop) { self.loop = loop }

    static func sha(of body: [UInt8]) -> String {
        let digits = String(xxh3(body), radix: 16)
        return String(repeating: "0", count: 40 - digits.count) + digits
    }

    /// An argument with its reference to an earlier reply resolved.
    static func resolve(_ word: String, _ replies: [Reply]) -> String {
        guard word.first == "$", let index = word.dropFirst().first?.wholeNumberValue,
            let amount = Int64(word.dropFirst(2))
        else { return word }
        return "\((Int64(replies[index].summary) ?? 0) + amount)"
    }

    func sha(of body: [UInt8]) -> String { Self.sha(of: body) }

    func compile(_ body: [UInt8]) -> Script {
        let chunk = ScriptChunk(key: sha(of: body), source: body[...], isLibrary: false)
        return Script(sha: chunk.key, body: body, flags: [], hasShebang: false, chunk: chunk)
    }

    func load(library code: [UInt8], options: ScriptOptions) throws(ScriptError) -> LibraryLoad {
        throw ScriptError("ERR the simulator has no libraries")
    }

    func chunk(ofLibrary code: [UInt8]) throws(ScriptError) -> ScriptChunk {
        throw ScriptError("ERR the simulator has no libraries")
    }

    func start(_ script: Script, keys: [[UInt8]], arguments: [[UInt8]], options: ScriptOptions)
        -> any ScriptCoroutine
    { Run(script.chunk, loop) }

    func start(
        _ function: Library.Function, keys: [[UInt8]], arguments: [[UInt8]], options: ScriptOptions
    ) -> any ScriptCoroutine { Run(function.chunk, loop) }

    private final class Run: ScriptCoroutine {
        private let commands: [[String]]
        private let loop: VirtualLoop
        private var replies: [Reply] = []
        private var wakeNs: UInt64 = 0

        init(_ chunk: ScriptChunk, _ loop: VirtualLoop) {
            commands = Text.commands(in: String(decoding: chunk.source, as: UTF8.self))
            self.loop = loop
        }

        var footprint: Int { 0 }

        func resume(with reply: Reply?) -> ScriptStep {
            if let reply {
                guard !reply.isError else { return .finished(reply) }
                replies.append(reply)
            }
            guard loop.now.monotonicNs >= wakeNs else { return .yielded }
            guard replies.count < commands.count else { return .finished(.array(replies)) }
            let words = commands[replies.count]
            guard words[0] == "SLEEP", let ms = UInt64(words[1]) else {
                return .call(words.map { Array(CommandScripts.resolve($0, replies).utf8) })
            }
            wakeNs = loop.now.monotonicNs + ms * 1_000_000
            return resume(with: .ok)
        }
    }
}
