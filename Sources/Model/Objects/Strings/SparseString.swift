internal import MartletEssentials

/// A string without its pages of zeros.
///
/// Invariant: `pages` is ascending. All but the last are full, and have a byte that is not zero.
public struct SparseString: Sendable, Equatable {
    /// The bytes from a multiple of `pageSize` on.
    public struct Page: Sendable, Equatable {
        public let index: Int
        public var bytes: [UInt8]

        public init(index: Int, bytes: [UInt8]) { (self.index, self.bytes) = (index, bytes) }

        public var offset: Int { index * pageSize }
        public var end: Int { offset + bytes.count }
    }

    /// On disk and on the wire.
    public static let pageSize = 1 << 10
    /// Of the longest string, as in Redis.
    public static let sizeMax = 512 << 20
    /// A longer string is not held with its zeros unless a client asks for them.
    public static let denseSizeMax = 16 << 20

    public private(set) var pages: [Page] = []

    /// How long a paged string may be. A `value-max` below its default limits it too.
    public static func sizeMax(valueSizeMax: Int) -> Int {
        valueSizeMax < denseSizeMax ? valueSizeMax : sizeMax
    }

    public init(_ bytes: [UInt8] = []) { append(bytes[...]) }

    /// The length, with the zeros.
    public var count: Int { pages.last?.end ?? 0 }

    public var bytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(count)
        for page in pages {
            bytes.pad(to: page.offset)
            bytes += page.bytes
        }
        return bytes
    }

    /// - Parameter start: at least `count`, which is the default. Zeros fill the gap.
    public mutating func append(_ bytes: ArraySlice<UInt8>, at start: Int? = nil) {
        var (rest, offset) = (bytes, start ?? count)
        invariant(offset >= count, "a string was appended to before its end")
        while !rest.isEmpty {
            let (index, place) = offset.quotientAndRemainder(dividingBy: Self.pageSize)
            let part = rest.prefix(Self.pageSize - place)
            (rest, offset) = (rest.dropFirst(part.count), offset + part.count)
            if pages.last?.index != index {
                if !rest.isEmpty, part.isZero { continue }
                if pages.last?.bytes[...].isZero == true { pages.removeLast() }
                if !pages.isEmpty { pages[pages.count - 1].bytes.pad(to: Self.pageSize) }
                pages.append(Page(index: index, bytes: []))
            }
            pages[pages.count - 1].bytes.pad(to: place)
            pages[pages.count - 1].bytes += part
        }
    }
}

extension Value {
    /// A plain string if it is short, and has no page of zeros to leave out.
    public init(_ string: SparseString) {
        let isDense =
            string.count
            <= min(SparseString.denseSizeMax, string.pages.count * SparseString.pageSize)
        self = isDense ? .string(string.bytes) : .sparseString(string)
    }

    /// Nil for a collection.
    public var sparse: SparseString? {
        switch self {
        case .string(let bytes): SparseString(bytes)
        case .sparseString(let string): string
        case .hash, .set, .sortedSet, .list, .stream, .document: nil
        }
    }
}

extension [UInt8] {
    /// Appends zeros until there are `size` bytes.
    public mutating func pad(to size: Int) {
        guard count < size else { return }
        append(contentsOf: repeatElement(0, count: size - count))
    }
}

extension ArraySlice<UInt8> {
    /// Without an early end, so that the compiler makes vector instructions of it.
    fileprivate var isZero: Bool {
        let bytes = span
        var union: UInt8 = 0
        for index in 0..<bytes.count { union |= bytes[index] }
        return union == 0
    }
}
