/// A script that is known to compile. Any engine can run it.
public struct Script: Sendable {
    /// The SHA-1 of `body`, in lowercase hexadecimal.
    public let sha: String
    public let body: [UInt8]
    /// The flags of its `#!lua` line; empty if it has none.
    public let flags: ScriptFlags
    public let hasShebang: Bool

    public let chunk: ScriptChunk

    public init(
        sha: String, body: [UInt8], flags: ScriptFlags, hasShebang: Bool, chunk: ScriptChunk
    ) {
        (self.sha, self.body, self.flags) = (sha, body, flags)
        (self.hasShebang, self.chunk) = (hasShebang, chunk)
    }
}

/// Source code as a machine compiles it.
public struct ScriptChunk: Sendable {
    /// Identifies the compiled code in a machine.
    public let key: String
    /// Without the shebang but with its line end, so that line numbers stay right.
    public let source: ArraySlice<UInt8>
    public let isLibrary: Bool

    public init(key: String, source: ArraySlice<UInt8>, isLibrary: Bool) {
        (self.key, self.source, self.isLibrary) = (key, source, isLibrary)
    }
}
