internal import MartletPlacement
internal import MartletPlatform

/// How the text of a setting becomes a value, and back.
///
/// `parse(format(value)) == value` for every value within bounds: CONFIG REWRITE depends on it.
protocol SettingType<Value>: Sendable {
    associatedtype Value: Sendable

    /// What stands for the value in `--help`: `BYTES`.
    var placeholder: String { get }

    /// What a value must be, to go on after "must be": `1 to 9`.
    var rule: String { get }

    func parse(_ text: String) -> Value?
    func format(_ value: Value) -> String

    /// Whether a value may be two words: a number and its unit.
    var hasUnits: Bool { get }

    /// For a text that `parse` refuses but that must not stop a start: the value to use, and a
    /// warning that goes on after the setting's name.
    func tolerate(_ text: String) -> (value: Value, warning: String)?
}

extension SettingType {
    var hasUnits: Bool { false }

    func tolerate(_ text: String) -> (value: Value, warning: String)? { nil }
}

/// A decimal number and the unit after it, in lower case: `1.5 GiB`.
private struct Quantity {
    /// The number is `digits / scale`.
    private let digits: Int
    private let scale: Int128
    let unit: String

    init?(_ text: String) {
        let text = text.trimmingPrefix("+")
        let number = text.prefix { $0.isASCII && $0.isNumber || $0 == "." }
        let parts = number.split(separator: ".", omittingEmptySubsequences: false)
        let fraction = parts.count == 2 ? parts[1] : ""
        guard parts.count <= 2, fraction.count <= 18, let digits = Int(parts[0] + fraction) else {
            return nil
        }
        self.digits = digits
        scale = fraction.reduce(1) { scale, _ in scale * 10 }
        unit = text.dropFirst(number.count).trimmingPrefix(" ").lowercased()
    }

    /// The number times `factor`, rounded down; nil if that overflows.
    func times(_ factor: Int) -> (value: Int, isExact: Bool)? {
        let (value, rest) = (Int128(digits) * Int128(factor)).quotientAndRemainder(
            dividingBy: scale)
        return Int(exactly: value).map { ($0, rest == 0) }
    }
}

/// `yes` or `no`.
struct Flag: SettingType {
    let placeholder = "yes|no"
    let rule = "yes or no"

    func parse(_ text: String) -> Bool? {
        switch text.lowercased() {
        case "yes", "true", "on", "1": true
        case "no", "false", "off", "0": false
        default: nil
        }
    }

    func format(_ value: Bool) -> String { value ? "yes" : "no" }
}

/// A whole number within bounds.
struct Count: SettingType {
    let range: ClosedRange<Int>
    let placeholder: String

    init(_ range: ClosedRange<Int>, placeholder: String = "COUNT") {
        self.range = range
        self.placeholder = placeholder
    }

    var rule: String { "\(range.lowerBound) to \(range.upperBound)" }

    func parse(_ text: String) -> Int? { Int(text).flatMap { range.contains($0) ? $0 : nil } }
    func format(_ value: Int) -> String { String(value) }
}

/// A number of replicas, or a word that follows n.
struct ReplicaQuorum: SettingType {
    private let number = Count(1...9)
    private let words: [Quorum]

    init(allowsEach: Bool = false) { words = [.one, .quorum, .all] + (allowsEach ? [.each] : []) }

    let placeholder = "COUNT|QUORUM"
    var rule: String {
        "\(number.rule), ONE, QUORUM" + (words.contains(.each) ? ", ALL or EACH" : " or ALL")
    }

    func parse(_ text: String) -> Quorum? {
        words.first { $0.text == text.uppercased() } ?? number.parse(text).map(Quorum.number)
    }

    func format(_ value: Quorum) -> String { value.text }
}

/// A power of two within bounds.
struct PowerOfTwo: SettingType {
    let range: ClosedRange<Int>

    let placeholder = "COUNT"
    var rule: String { "a power of two from \(range.lowerBound) to \(range.upperBound)" }

    func parse(_ text: String) -> Int? {
        guard let value = Int(text), range.contains(value) else { return nil }
        return value & (value - 1) == 0 ? value : nil
    }

    func format(_ value: Int) -> String { String(value) }
}

/// A number of bytes. As in Redis, `1k` is 1000 and `1kb` is 1024; `1Ki` and `1KiB` are 1024 too.
/// Case does not matter.
struct ByteSize: SettingType {
    let range: ClosedRange<Int>

    init(_ range: ClosedRange<Int>) { self.range = range }

    let placeholder = "BYTES"
    let hasUnits = true
    var rule: String { "\(format(range.lowerBound)) to \(format(range.upperBound))" }

    private static let units: [(suffix: String, bytes: Int)] = [
        ("tb", 1 << 40), ("gb", 1 << 30), ("mb", 1 << 20), ("kb", 1 << 10),
        ("tib", 1 << 40), ("gib", 1 << 30), ("mib", 1 << 20), ("kib", 1 << 10),
        ("ti", 1 << 40), ("gi", 1 << 30), ("mi", 1 << 20), ("ki", 1 << 10),
        ("t", 1_000_000_000_000), ("g", 1_000_000_000), ("m", 1_000_000), ("k", 1000),
        ("b", 1), ("", 1),
    ]

    func parse(_ text: String) -> Int? {
        guard let quantity = Quantity(text),
            let unit = Self.units.first(where: { $0.suffix == quantity.unit }),
            let (bytes, isExact) = quantity.times(unit.bytes), isExact || unit.bytes > 1
        else { return nil }
        return range.contains(bytes) ? bytes : nil
    }

    func format(_ value: Int) -> String {
        for unit in Self.units.prefix(4) where value != 0 && value % unit.bytes == 0 {
            return "\(value / unit.bytes)\(unit.suffix)"
        }
        return String(value)
    }
}

/// A stretch of time in whole `unit`s; `ms`, `s`, `m`, `h` and `d` may follow the number.
struct TimeSpan: SettingType {
    enum Unit: Int { case milliseconds = 1, seconds = 1000 }

    let unit: Unit
    let range: ClosedRange<Int>

    init(_ unit: Unit, _ range: ClosedRange<Int>) {
        self.unit = unit
        self.range = range
    }

    let hasUnits = true
    var placeholder: String { unit == .milliseconds ? "MS" : "SECONDS" }
    var rule: String {
        let name = unit == .milliseconds ? "ms" : "seconds"
        return "\(range.lowerBound) to \(range.upperBound) \(name)"
    }

    func parse(_ text: String) -> Int? {
        guard let quantity = Quantity(text) else { return nil }
        let factor: Int
        switch quantity.unit {
        case "": factor = unit.rawValue
        case "ms": factor = 1
        case "s", "sec": factor = 1000
        case "m", "min": factor = 60_000
        case "h": factor = 3_600_000
        case "d": factor = 86_400_000
        default: return nil
        }
        guard let (milliseconds, isExact) = quantity.times(factor), isExact,
            milliseconds % unit.rawValue == 0
        else { return nil }
        let value = milliseconds / unit.rawValue
        return range.contains(value) ? value : nil
    }

    func format(_ value: Int) -> String { String(value) }
}

/// One of the named cases of an enumeration.
struct Choice<Option>: SettingType
where Option: RawRepresentable<String> & CaseIterable & Sendable {
    var among = Array(Option.allCases)

    private var names: [String] { among.map(\.rawValue) }

    var placeholder: String { names.joined(separator: "|") }
    var rule: String { "one of \(names.joined(separator: ", "))" }

    func parse(_ text: String) -> Option? { among.first { $0.rawValue == text.lowercased() } }
    func format(_ value: Option) -> String { value.rawValue }
}

/// A value, or a word that leaves the choice to Martlet (nil).
struct Automatic<Base: SettingType>: SettingType {
    let base: Base
    let word: String

    init(_ base: Base, word: String = "auto") {
        self.base = base
        self.word = word
    }

    var hasUnits: Bool { base.hasUnits }
    var placeholder: String { word.isEmpty ? base.placeholder : "\(word)|\(base.placeholder)" }
    var rule: String { word.isEmpty ? "\(base.rule), or empty" : "\(word), or \(base.rule)" }

    func parse(_ text: String) -> Base.Value?? {
        if text.lowercased() == word { return .some(nil) }
        return base.parse(text).map { .some($0) }
    }

    func format(_ value: Base.Value?) -> String { value.map(base.format) ?? word }
}

/// An address to listen on or to dial; port 0 asks for any free port, hence is only to listen on.
struct Address: SettingType {
    var allowsPortZero = false

    let placeholder = "HOST:PORT"
    let rule = "an address such as 127.0.0.1:7379 or [::1]:7379"

    func parse(_ text: String) -> SocketAddress? {
        guard let address = SocketAddress(text), address.isWellFormed else { return nil }
        return address.port == 0 && !allowsPortZero ? nil : address
    }

    func format(_ value: SocketAddress) -> String { value.description }
}

/// Printable text of bounded length.
struct BoundedText: SettingType {
    let range: ClosedRange<Int>
    let placeholder: String

    var rule: String {
        "\(range.lowerBound) to \(range.upperBound) bytes without control characters"
    }

    func parse(_ text: String) -> String? {
        let isPrintable = text.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F }
        return isPrintable && range.contains(text.utf8.count) ? text : nil
    }

    func format(_ value: String) -> String { value }
}

/// A password. `format` reveals it: only CONFIG REWRITE may use the result.
struct Password: SettingType {
    let placeholder = "SECRET"
    /// As much as fits into the arguments that a client may send before AUTH, with room to spare.
    let bytesMax = 512

    /// What a header of HTTP cannot carry, nobody could log in with at the admin port.
    var rule: String {
        "at most \(bytesMax) bytes, without control characters or spaces at its ends, and not "
            + "'\(Secret.shownWhenSet)'"
    }

    func parse(_ text: String) -> Secret? {
        guard text != Secret.shownWhenSet else { return nil }
        let bytes = text.utf8
        let isCarried =
            bytes.allSatisfy { $0 >= 0x20 && $0 != 0x7F } && bytes.first != 0x20
            && bytes.last != 0x20
        return isCarried && bytes.count <= bytesMax ? Secret(text) : nil
    }

    func tolerate(_ text: String) -> (value: Secret, warning: String)? {
        guard text.utf8.count <= bytesMax else { return nil }
        return (Secret(text), "should be \(rule): martletctl may be unable to log in")
    }

    func format(_ value: Secret) -> String { value.revealed }
}

/// A key for HMAC. It is never sent, so it may be any text.
struct SharedKey: SettingType {
    private let bytesMax = 512

    let placeholder = "SECRET"
    var rule: String { "at most \(bytesMax) bytes" }

    func parse(_ text: String) -> Secret? {
        text.utf8.count <= bytesMax && !text.utf8.contains(0) ? Secret(text) : nil
    }

    func format(_ value: Secret) -> String { value.revealed }
}

/// `always`, or the period of the fsyncs in milliseconds.
struct SyncPolicyType: SettingType {
    private let period = TimeSpan(.milliseconds, 1...60_000)

    let placeholder = "always|MS"
    var rule: String { "always, or \(period.rule)" }

    func parse(_ text: String) -> SyncPolicy? {
        text.lowercased() == "always" ? .always : period.parse(text).map(SyncPolicy.every(ms:))
    }

    func format(_ value: SyncPolicy) -> String {
        switch value {
        case .always: "always"
        case .every(let ms): period.format(ms)
        }
    }
}

/// `no`, `yes`, or the number of the member whose place this node takes.
struct RecoveryType: SettingType {
    private let numbers = Count(1...Int(UInt16.max))

    let placeholder = "yes|no|NODE"
    let rule = "yes, no, or the number of a node"

    func parse(_ text: String) -> RecoveryMode? {
        // Before words: 1 is a node here.
        if let number = numbers.parse(text) { return .member(UInt16(clamping: number)) }
        return Flag().parse(text).map { $0 ? .own : .off }
    }

    func format(_ value: RecoveryMode) -> String {
        switch value {
        case .off: "no"
        case .own: "yes"
        case .member(let number): "\(number)"
        }
    }
}

extension Int {
    /// Parses a size with the units of settings, such as `10gb`.
    public init?(byteSize text: String, in range: ClosedRange<Int>) {
        guard let bytes = ByteSize(range).parse(text) else { return nil }
        self = bytes
    }
}
