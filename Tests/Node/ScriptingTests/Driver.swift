import MartletRESP
import MartletScriptInterface
import MartletScripting

/// Runs scripts to their end, as the server would.
struct Driver {
    let engine = ScriptEngine()
    var options = ScriptOptions()
    /// By default a command's reply is its last argument.
    var answer: ([[UInt8]]) -> Reply = { .bulk($0[$0.count - 1]) }

    func start(_ body: String, keys: [String] = [], arguments: [String] = []) throws
        -> any ScriptCoroutine
    {
        engine.start(
            try engine.compile(Array(body.utf8)), keys: keys.map { Array($0.utf8) },
            arguments: arguments.map { Array($0.utf8) }, options: options)
    }

    func end(of run: any ScriptCoroutine, resumedWith first: Reply? = nil) -> ScriptStep {
        var reply = first
        while true {
            let step = run.resume(with: reply)
            switch step {
            case .call(let command), .checkPermission(let command): reply = answer(command)
            case .log, .yielded: reply = nil
            case .finished, .aborted: return step
            }
        }
    }

    func result(_ body: String) throws -> Reply? {
        if case .finished(let reply) = end(of: try start(body)) { reply } else { nil }
    }

    /// The result as one line, with `SHA` for the script's hash.
    func text(_ body: String) throws -> String {
        (try result(body)?.text ?? "aborted")
            .replacing(ScriptEngine.sha1Hex(Array(body.utf8)), with: "SHA")
    }
}

extension Reply {
    var text: String {
        switch self {
        case .bulk(let bytes): String(decoding: bytes, as: UTF8.self)
        case .simple(let text), .error(let text): text
        case .integer(let value): String(value)
        case .null: "nil"
        case .array(let items): items.map(\.text).joined(separator: " ")
        default: String(describing: self)
        }
    }
}

extension ScriptCoroutine {
    /// The next step other than `yielded`, which can come at any time.
    func next(with reply: Reply? = nil) -> ScriptStep {
        var step = resume(with: reply)
        while step == .yielded { step = resume(with: nil) }
        return step
    }
}

extension ScriptEngine {
    func load(library code: [UInt8]) throws(ScriptError) -> Library {
        let step = try load(library: code, options: ScriptOptions())
        while true {
            if let library = try step() { return library }
        }
    }
}
