/// A library of functions that is known to load. Any engine can run them.
public struct Library: Sendable {
    public struct Function: Sendable {
        public let name: String
        public let description: [UInt8]?
        public let flags: ScriptFlags

        public let chunk: ScriptChunk

        public init(name: String, description: [UInt8]?, flags: ScriptFlags, chunk: ScriptChunk) {
            (self.name, self.description) = (name, description)
            (self.flags, self.chunk) = (flags, chunk)
        }
    }

    public let name: String
    public let code: [UInt8]
    /// In the order of registration. No two names differ only in case.
    public let functions: [Function]

    public init(name: String, code: [UInt8], functions: [Function]) {
        (self.name, self.code, self.functions) = (name, code, functions)
    }

    /// The bytes of its code, and of the names and descriptions that the code has generated.
    public var size: Int {
        functions.reduce(code.count) { $0 + $1.name.utf8.count + ($1.description?.count ?? 0) }
    }
}
