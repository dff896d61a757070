internal import MartletObjects

/// A string while a command edits it. It holds only the pages that are written.
struct StringDraft {
    private let original: PagedStringView
    private let originalCount: Int
    private let plainSizeMax: Int
    private let changeSizeMax: Int
    private var pages: [Int: [UInt8]] = [:]
    private(set) var count: Int

    init(_ input: EvaluationInput) throws(CommandFailure) {
        original = try input.stringRanges() ?? PagedStringView(plain: [])
        originalCount = original.count
        count = originalCount
        plainSizeMax = input.plainStringSizeMax ?? .max
        changeSizeMax = max(input.valueSizeMax, SparseString.denseSizeMax) + SparseString.pageSize
    }

    var isChanged: Bool { !pages.isEmpty }

    /// With zeros beyond the end.
    func bytes(in range: Range<Int>) -> [UInt8] {
        Self.parts(of: range).reduce(into: []) { bytes, part in
            guard let page = pages[part.lowerBound / SparseString.pageSize] else {
                return bytes += original.bytes(in: part)
            }
            bytes += page.dropFirst(part.lowerBound % SparseString.pageSize).prefix(part.count)
            bytes.pad(to: part.upperBound - range.lowerBound)
        }
    }

    mutating func write(_ bytes: [UInt8], at offset: Int) throws(CommandFailure) {
        for part in Self.parts(of: offset..<offset + bytes.count) {
            let (index, place) = part.lowerBound.quotientAndRemainder(
                dividingBy: SparseString.pageSize)
            let start = part.lowerBound - place
            var page =
                pages.removeValue(forKey: index)
                ?? original.bytes(
                    in: (start..<start + SparseString.pageSize).clamped(to: 0..<originalCount))
            guard pages.count * SparseString.pageSize <= changeSizeMax else {
                throw CommandFailure(
                    "ERR the command would change more than \(pages.count) pages of the string: "
                        + "split it"
                )
            }
            page.pad(to: place + part.count)
            page.replaceSubrange(
                place..<place + part.count,
                with: bytes[(part.lowerBound - offset)...].prefix(part.count))
            pages[index] = page
            count = max(count, part.upperBound)
        }
    }

    func mutation(_ kind: StringEdits.Kind = .edited) -> Mutation {
        let changed = pages.sorted { $0.key < $1.key }.map(SparseString.Page.init)
        guard !original.isPaged, count <= plainSizeMax else {
            return .edit(.string(StringEdits(changed, kind)))
        }
        var bytes = original.bytes(in: 0..<count)
        for page in changed { bytes.replaceSubrange(page.offset..<page.end, with: page.bytes) }
        return .assign(bytes, deadline: .keep)
    }

    /// Splits a range where pages begin.
    private static func parts(of range: Range<Int>) -> some Sequence<Range<Int>> {
        let size = SparseString.pageSize
        let first = range.isEmpty ? range.upperBound : range.lowerBound / size * size
        return stride(from: first, to: range.upperBound, by: size).lazy.map {
            ($0..<$0 + size).clamped(to: range)
        }
    }
}
