/// A Lua script, for ``Martlet/eval(_:keys:arguments:)``. Create it once and reuse it.
public struct LuaScript: Sendable, Hashable {
    public let source: String
    /// The SHA-1 of the source in hexadecimal, by which nodes know the script.
    public let sha: String
    public let isReadOnly: Bool

    /// - Parameter isReadOnly: if true the script cannot write, and is sent again when a reply does
    ///   not come.
    public init(_ source: String, isReadOnly: Bool = false) {
        self.source = source
        self.isReadOnly = isReadOnly
        sha = SHA1.hexDigest(of: Array(source.utf8))
    }
}

/// A library of functions, as ``Martlet/functionList(matching:)`` describes it.
public struct FunctionLibrary: Sendable, Hashable {
    public let name: String
    public let functions: [String]
    public let code: String
}
