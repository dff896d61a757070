internal import MartletRESP

/// Words of a command that may have very many: past some thousands they lie in one piece, since a
/// million arrays of their own take a tenth of a second to make, and several times the memory.
struct WordList: Sendable {
    private static let apartMax = 16_384

    private var apart: [[UInt8]] = []
    private var bytes: [UInt8] = []
    /// Where in `bytes` each word ends.
    private var ends: [Int] = []

    let count: Int

    init(_ arguments: some RequestArguments, from first: Int) {
        count = max(0, arguments.argumentCount - first)
        guard count > Self.apartMax else {
            apart = (first..<first + count).map { arguments.argument($0) }
            return
        }
        ends.reserveCapacity(count)
        for index in first..<arguments.argumentCount {
            arguments.append(index, to: &bytes)
            ends.append(bytes.count)
        }
    }

    subscript(index: Int) -> [UInt8] {
        guard ends.isEmpty else {
            return Array(bytes[(index == 0 ? 0 : ends[index - 1])..<ends[index]])
        }
        return apart[index]
    }
}
