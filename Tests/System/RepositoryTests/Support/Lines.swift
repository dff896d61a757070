/// The lines of a text, without their line breaks.
struct Lines: RandomAccessCollection {
    private let text: SearchableText
    /// The offset at which each line ends.
    private var ends: [Int] = []

    init(_ string: String) {
        text = SearchableText(string)
        var start = 0
        while start < text.count {
            let end = text.offset(ofAny: "\n", from: start)
            ends.append(end)
            start = end + 1
        }
    }

    var startIndex: Int { 0 }
    var endIndex: Int { ends.count }

    subscript(index: Int) -> String { text[(index == 0 ? 0 : ends[index - 1] + 1)..<ends[index]] }

    /// The indices of the lines that contain any of `words`, ascending.
    func indices(containing words: [String]) -> [Int] {
        var found: Set<Int> = []
        for word in words {
            var (index, start) = (0, 0)
            while let offset = text.offset(of: word, from: start) {
                while ends[index] < offset { index += 1 }
                found.insert(index)
                start = offset + 1
            }
        }
        return found.sorted()
    }
}
