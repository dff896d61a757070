public import MartletRESP

/// Runs a library's body for a few milliseconds. Returns nil if it must be called again.
public typealias LibraryLoad = () throws(ScriptError) -> Library?

/// Compiles and starts scripts: Lua in the server, and fixed bodies in the simulator.
///
/// Confined to one loop.
public protocol ScriptInterpreter: AnyObject {
    /// The name of a script with this body: 40 lowercase hexadecimal digits.
    func sha(of body: [UInt8]) -> String
    func compile(_ body: [UInt8]) throws(ScriptError) -> Script
    /// Starts to run a library's body, to learn its functions.
    func load(library code: [UInt8], options: ScriptOptions) throws(ScriptError) -> LibraryLoad
    /// The code of a library whose functions are known.
    func chunk(ofLibrary code: [UInt8]) throws(ScriptError) -> ScriptChunk

    /// Nothing runs before the first `resume`.
    func start(_ script: Script, keys: [[UInt8]], arguments: [[UInt8]], options: ScriptOptions)
        -> any ScriptCoroutine
    func start(
        _ function: Library.Function, keys: [[UInt8]], arguments: [[UInt8]], options: ScriptOptions
    ) -> any ScriptCoroutine
}

/// One execution of a script or a function. Dropping it at any step frees all that it holds.
public protocol ScriptCoroutine: AnyObject {
    /// The bytes that it holds.
    var footprint: Int { get }
    /// Runs until the next step. `reply` is given if the last step asked for one.
    func resume(with reply: Reply?) -> ScriptStep
}

/// Why a `ScriptCoroutine` has stopped.
public enum ScriptStep: Equatable, Sendable {
    public enum LogLevel: Int64, Sendable { case debug, verbose, notice, warning }

    /// Run this command and resume with its reply.
    case call([[UInt8]])
    /// Resume with a boolean for whether the user may run this command, or with an error.
    case checkPermission([[UInt8]])
    /// Resume with nil.
    case log(LogLevel, String)
    /// The run has used up a time slice. Resume with nil after other work.
    case yielded
    /// The script's result, or its own error.
    case finished(Reply)
    /// A limit was exceeded, so the script's writes should be discarded.
    case aborted(Reply)
}
