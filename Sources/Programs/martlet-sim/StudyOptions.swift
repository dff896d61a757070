internal import MartletPlacement
internal import MartletPlatform

/// What the commands that measure parts of a cluster alone have in common.
enum StudyOptions {
    /// Numbers with commas between them.
    static func numbers(
        _ name: String, _ text: String?, _ range: ClosedRange<Int>
    ) throws(Failure) -> [Int] {
        guard let text else { throw .usage("'\(name)' needs a value") }
        let numbers = text.split(separator: ",").compactMap { Int($0) }
        guard !numbers.isEmpty, numbers.count == text.split(separator: ",").count,
            numbers.allSatisfy(range.contains)
        else {
            let bounds = "from \(range.lowerBound) to \(range.upperBound)"
            throw .usage("'\(name)' takes numbers \(bounds), with commas between them")
        }
        return numbers
    }

    static func partitions(_ text: String?) throws(Failure) -> [Int] {
        let counts = try numbers(
            "--partitions", text, Partitioning.countMin...Partitioning.countMax)
        guard counts.allSatisfy({ Partitioning.isValid(count: $0) }) else {
            throw .usage("'--partitions' takes powers of two")
        }
        return counts
    }
}
