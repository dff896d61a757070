/// A script that is known to compile. Any engine can run it.
public struct Script: Sendable {
    /// The SHA-1 of `body`, in lowercase hexadecimal.
    public let sha: String
    public let body: [UInt8]
    /// The flags of its `#!lua` line; empty if it has none.
    public let flags: ScriptFlags
    public let hasShebang: Bool

    let chunk: Chunk
}

/// Source code as a machine compiles it.
struct Chunk: Sendable {
    /// Identifies the compiled code in a machine.
    let key: String
    /// Without the shebang but with its line end, so that line numbers stay right.
    let source: ArraySlice<UInt8>
    let isLibrary: Bool
}
