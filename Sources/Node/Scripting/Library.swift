/// A library of functions that is known to load. Any engine can run them.
public struct Library: Sendable {
    public struct Function: Sendable {
        public let name: String
        public let description: [UInt8]?
        public let flags: ScriptFlags

        let chunk: Chunk
    }

    public let name: String
    public let code: [UInt8]
    /// In the order of registration. No two names differ only in case.
    public let functions: [Function]

    /// The bytes of its code, and of the names and descriptions that the code has generated.
    public var size: Int {
        functions.reduce(code.count) { $0 + $1.name.utf8.count + ($1.description?.count ?? 0) }
    }
}
