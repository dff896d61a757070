internal import MartletRESP

/// The arguments of a command that may have very many. A long list is kept in one buffer, because a
/// million separate arrays take a tenth of a second to allocate and several times the memory.
struct PackedArguments: Sendable {
    private static let separateMax = 16_384

    private var separate: [[UInt8]] = []
    private var bytes: [UInt8] = []
    /// Where in `bytes` each argument ends.
    private var ends: [Int] = []

    let count: Int

    init(_ arguments: some RequestArguments, from first: Int) {
        count = max(0, arguments.argumentCount - first)
        guard count > Self.separateMax else {
            separate = (first..<first + count).map { arguments.argument($0) }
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
        return separate[index]
    }
}
