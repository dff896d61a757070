/// The white space that `JSON.GET` adds to compact text.
public struct JSONLayout: Sendable {
    /// Once for each level, at the start of a line.
    public var indent: [UInt8] = []
    public var newline: [UInt8] = []
    /// After the colon of a member.
    public var space: [UInt8] = []

    public init() {}

    /// Nil if the result would exceed `sizeMax` bytes.
    public func format(_ text: [UInt8], sizeMax: Int) -> [UInt8]? {
        guard !indent.isEmpty || !newline.isEmpty || !space.isEmpty else { return text }
        var (result, depth, isInString, isEscaped) = ([UInt8](), 0, false, false)
        var previous: UInt8 = 0
        for byte in text {
            defer { previous = byte }
            if isInString {
                isInString = isEscaped || byte != UInt8(ascii: "\"")
                isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
                result.append(byte)
                continue
            }
            let opens = previous == UInt8(ascii: "{") || previous == UInt8(ascii: "[")
            let closes = byte == UInt8(ascii: "}") || byte == UInt8(ascii: "]")
            depth = max(0, depth + (opens ? 1 : 0) - (closes ? 1 : 0))
            if previous == UInt8(ascii: ":") { result += space }
            if opens != closes || previous == UInt8(ascii: ",") {
                guard result.count + depth * indent.count <= sizeMax else { return nil }
                result += newline
                for _ in 0..<depth { result += indent }
            }
            guard result.count <= sizeMax else { return nil }
            result.append(byte)
            isInString = byte == UInt8(ascii: "\"")
        }
        return result
    }
}
