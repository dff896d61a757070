internal import MartletHashing
internal import MartletRESP

/// `IFEQ`, `IFNE`, `IFDEQ` or `IFDNE`: a comparison with a string or with its digest.
struct ValueCondition: Sendable, Equatable {
    static let options: [Keyword] = [.ifEqual, "ifne", "ifdeq", "ifdne"]
    private static let digestSize = 16

    let option: Keyword
    let operand: [UInt8]

    /// XXH3 in hexadecimal, as `DIGEST` replies it.
    static func digest(of value: [UInt8]) -> [UInt8] {
        let digits = String(xxh3(value), radix: 16).utf8
        return [UInt8](repeating: UInt8(ascii: "0"), count: digestSize - digits.count) + digits
    }

    /// - Parameter value: nil for an absent key, which equals nothing.
    func holds(for value: [UInt8]?) throws(CommandFailure) -> Bool {
        let wantsEqual = option == .ifEqual || option == "ifdeq"
        guard let value else { return !wantsEqual }
        if option == .ifEqual || option == "ifne" { return (value == operand) == wantsEqual }
        guard operand.count == Self.digestSize else {
            throw CommandFailure("ERR must be exactly \(Self.digestSize) hexadecimal characters")
        }
        let lowercased = operand.map { 0x41...0x46 ~= $0 ? $0 | 0x20 : $0 }
        return (Self.digest(of: value) == lowercased) == wantsEqual
    }
}
