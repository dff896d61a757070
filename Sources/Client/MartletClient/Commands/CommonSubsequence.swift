internal import MartletRESP

/// Parts that two values have in common, in the same order in both.
public struct CommonSubsequence: Sendable, Hashable {
    public struct Part: Sendable, Hashable {
        /// Places of its bytes in the first value.
        public let left: Range<Int>
        /// And in the second one.
        public let right: Range<Int>
    }

    /// The last one first.
    public let parts: [Part]
    /// Bytes of all parts, also of those that were too short to be listed.
    public let count: Int
}

extension Martlet {
    /// The longest common subsequence of two values.
    public func lcs<Value: StoredValue>(
        _ left: Key, _ right: Key, as type: Value.Type = String.self
    ) async throws -> Value {
        try await read(["LCS", left, right], on: left).existingValue(type)
    }

    /// How many bytes the longest common subsequence of two values has.
    public func lcsLength(_ left: Key, _ right: Key) async throws -> Int {
        try await read(["LCS", left, right, "LEN"], on: left).integer()
    }

    /// Where the longest common subsequence of two values lies in them, without parts of fewer than
    /// `sizeMin` bytes.
    public func lcsParts(
        _ left: Key, _ right: Key, sizeMin: Int = 1
    ) async throws -> CommonSubsequence {
        let words: [any StoredValue] = ["LCS", left, right, "IDX", "MINMATCHLEN", sizeMin]
        let reply = try await read(words, on: left)
        guard case .map(let fields) = reply, fields.count == 4 else {
            throw reply.unexpected("not a map of two fields")
        }
        var parts: [CommonSubsequence.Part] = []
        for match in try fields[1].items() {
            let places = try match.items()
            guard places.count >= 2 else { throw reply.unexpected("a match without ranges") }
            parts.append(.init(left: try places[0].range(), right: try places[1].range()))
        }
        return CommonSubsequence(parts: parts, count: try fields[3].integer())
    }
}

extension MartletRESP.Reply {
    /// Reads `[first, last]`.
    fileprivate func range() throws(ClientError) -> Range<Int> {
        let bounds = try items()
        guard bounds.count == 2 else { throw unexpected("bad range") }
        let (first, last) = (try bounds[0].integer(), try bounds[1].integer())
        guard 0 <= first, first <= last, last < .max else { throw unexpected("bad range") }
        return first..<last + 1
    }
}
