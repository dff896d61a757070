/// What a client may call itself.
enum ClientName {
    /// Bytes of a name: every listing of the clients has it.
    private static let sizeMax = 1024

    /// Why `name` cannot stand in a line of CLIENT LIST, where `what` says whose it is.
    static func refusal(of name: [UInt8], _ what: String = "Client names") -> String? {
        if name.count > sizeMax {
            return "ERR \(what) cannot be longer than \(sizeMax) bytes."
        }
        guard !name.allSatisfy({ UInt8(ascii: "!")...UInt8(ascii: "~") ~= $0 }) else { return nil }
        return "ERR \(what) cannot contain spaces, newlines or special characters."
    }
}
