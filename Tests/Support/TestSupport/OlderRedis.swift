internal import Foundation

/// Debian's Redis 7.0 is the tests' reference, and Martlet follows 7.4.
public enum OlderRedis {
    /// Whether two encoded replies are equal, except that theirs has 17 digits of a double.
    public static func isSame(ours: [UInt8], theirs: [UInt8]) -> Bool {
        guard ours != theirs else { return true }
        let (left, right) = (lines(ours), lines(theirs))
        func isDouble(_ index: Int) -> Bool {
            guard index < left.count, left[index].hasPrefix(",") == right[index].hasPrefix(","),
                let value = Double(left[index].trimmingPrefix(","))
            else { return false }
            return String(format: "%.17g", value) == right[index].trimmingPrefix(",")
        }
        return left.count == right.count
            && left.indices.allSatisfy {
                left[$0] == right[$0] || isDouble($0) || left[$0].hasPrefix("$") && isDouble($0 + 1)
            }
    }

    private static func lines(_ reply: [UInt8]) -> [String] {
        String(decoding: reply, as: UTF8.self).components(separatedBy: "\r\n")
    }
}
