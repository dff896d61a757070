internal import MartletRESP

/// The names under which error replies are counted.
///
/// A script can reply with any error. That must not add a metric series, displace one of the
/// server's codes, or raise the alert for failing requests.
public enum ErrorCodes {
    static let other = "OTHER"

    /// Failures of the cluster. The server never gives them the outcome `done`, and a script that
    /// uses one of these codes always does.
    public static let failures: Set = [
        "CLOCK", "CLUSTERDOWN", "DISKFULL", "NOQUORUM", "OVERLOADED", "TRYAGAIN",
    ]
    /// The values of the metric's label.
    static let labels = failures.union([
        "BUSYGROUP", "BUSYKEY", "ERR", "EXECABORT", "EXPIRED", "INVALIDOBJ", "NOAUTH", "NOGROUP",
        "NOPERM", "NOPROTO", "NOSCRIPT", "NOTBUSY", "OOM", "UNBLOCKED", "UNDERWAY", "WRONGPASS",
        "WRONGTYPE", other,
    ])
    /// About three times the longest of the server's codes.
    private static let sizeMax = 32

    /// The error's first word, if that is safe as a field name of `INFO`.
    static func code(of text: String) -> String {
        let word = text.utf8.prefix(sizeMax + 1).prefix { $0 != UInt8(ascii: " ") }
        let code = String(decoding: word, as: UTF8.self)
        if failures.contains(code) { return ErrorLine(text).outcome == .done ? other : code }
        let isName = code.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
        return isName && (1...sizeMax).contains(word.count) ? code : other
    }

    /// The counts by label, sorted.
    public static func byLabel(_ counts: [String: UInt64]) -> [(key: String, value: UInt64)] {
        let labeled = counts.map { (labels.contains($0.key) ? $0.key : other, $0.value) }
        return Dictionary(labeled, uniquingKeysWith: +).sorted { $0.key < $1.key }
    }
}
