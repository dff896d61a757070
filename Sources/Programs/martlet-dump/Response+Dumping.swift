internal import MartletClient
internal import MartletObjects
internal import MartletPlatform

/// Accessors that throw if a reply has another shape.
extension Response {
    private func required<Part>(_ part: Part?) throws -> Part {
        if let part { return part }
        throw Failure.failed("unexpected reply: is the server a Martlet node?")
    }

    var bytes: [UInt8] {
        get throws { if case .bytes(let bytes) = self { bytes } else { try required(nil) } }
    }

    var number: Int64 {
        get throws { if case .integer(let number) = self { number } else { try required(nil) } }
    }

    var unsigned: UInt64 { get throws { UInt64(clamping: try number) } }

    var score: Double { get throws { try required(text.flatMap { Double($0) }) } }

    var list: [Response] { get throws { try required(items) } }

    var streamID: StreamID {
        get throws {
            let numbers = try required(text).split(separator: "-").compactMap { UInt64($0) }
            return try StreamID(
                ms: required(numbers.first), sequence: required(numbers.dropFirst().first))
        }
    }

    func item(_ index: Int) throws -> Response { try required(list.dropFirst(index).first) }

    func field(_ name: String) throws -> Response { try required(optionalField(name)) }

    /// Also of a map in RESP2, which is a flat array.
    func optionalField(_ name: String) -> Response? {
        self[name] ?? items?.pairs.first { $0.0.text == name }?.1
    }

    var error: ClientError? { if case .error(let error) = self { error } else { nil } }

    /// The bytes of all its strings.
    var size: Int {
        if case .bytes(let bytes) = self { return bytes.count }
        return items?.reduce(0) { $0 + $1.size } ?? 0
    }
}

extension [Response] {
    var pairs: [(Response, Response)] { (0..<count / 2).map { (self[2 * $0], self[2 * $0 + 1]) } }
}
