import Glibc

/// UTF-8 text that the C library searches. Tests are not optimized, so a Swift loop over the bytes
/// of all files takes seconds.
struct SearchableText {
    /// With a terminating zero.
    let bytes: [UInt8]
    let count: Int

    init(_ text: String) {
        bytes = Array((text + "\0").utf8)
        count = bytes.count - 1
    }

    subscript(range: Range<Int>) -> String { String(decoding: bytes[range], as: UTF8.self) }

    /// The offset of the next of these ASCII characters, or `count`.
    func offset(ofAny characters: String, from start: Int) -> Int {
        unsafe withRest(from: start) { unsafe start + Int(strcspn($0, characters)) }
    }

    func offset(of word: String, from start: Int) -> Int? {
        unsafe withRest(from: start) { rest in
            guard let found = unsafe strstr(rest, word) else { return nil }
            return unsafe start + rest.distance(to: found)
        }
    }

    private func withRest<Result>(
        from start: Int, _ body: (UnsafePointer<CChar>) -> Result
    ) -> Result {
        precondition(start <= count)
        return unsafe bytes.withUnsafeBytes { buffer in
            guard let base = buffer.baseAddress else { preconditionFailure("no terminator") }
            return unsafe body((base + start).assumingMemoryBound(to: CChar.self))
        }
    }
}
