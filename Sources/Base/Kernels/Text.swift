// What queries need from C, as safe and pure functions.

internal import MartletCStemmer

/// Reduces English words to their stems, with Snowball's Porter2. Confined to one thread.
@safe public final class Stemmer {
    private let stemmer: OpaquePointer

    public init() {
        guard let stemmer = unsafe sb_stemmer_new("english", "UTF_8") else {
            fatalError("libstemmer has no stemmer for English")
        }
        unsafe self.stemmer = stemmer
    }

    deinit { unsafe sb_stemmer_delete(stemmer) }

    /// - Parameter word: in lower case.
    public func stem(_ word: ArraySlice<UInt8>) -> [UInt8] {
        let start = unsafe word.withUnsafeBufferPointer {
            unsafe sb_stemmer_stem(stemmer, $0.baseAddress, Int32(clamping: $0.count))
        }
        guard unsafe start != nil else { fatalError("libstemmer is out of memory") }
        return unsafe Array(
            UnsafeBufferPointer(start: start, count: Int(sb_stemmer_length(stemmer))))
    }
}

public func naturalLogarithm(_ value: Double) -> Double { log(value) }
public func binaryLogarithm(_ value: Double) -> Double { log2(value) }
public func exponential(_ value: Double) -> Double { exp(value) }
public func power(_ base: Double, _ exponent: Double) -> Double { pow(base, exponent) }

/// As `%g` with this precision, which is at most 17.
public func generalFormat(_ value: Double, digits: Int32) -> [UInt8] {
    var text = [CChar](repeating: 0, count: 32)
    unsafe gcvt(value, digits, &text)
    return text.prefix { $0 != 0 }.map(UInt8.init(bitPattern:))
}

/// A time in UTC.
@safe public struct CalendarTime {
    /// Since 1970.
    public let seconds: Int
    private var parts = unsafe tm()

    /// Nil beyond some million years.
    public init?(_ time: Double) {
        guard time.magnitude < 1e15 else { return nil }
        seconds = Int(time)
        var time = seconds
        guard unsafe gmtime_r(&time, &parts) != nil else { return nil }
    }

    public var year: Int { 1900 + Int(unsafe parts.tm_year) }
    public var dayOfMonth: Int { Int(unsafe parts.tm_mday) }
    /// These three count from 0: January, Sunday and the first of January.
    public var month: Int { Int(unsafe parts.tm_mon) }
    public var dayOfWeek: Int { Int(unsafe parts.tm_wday) }
    public var dayOfYear: Int { Int(unsafe parts.tm_yday) }

    /// By `strptime`; nil if the text does not begin as the pattern says.
    public static func seconds(in text: [UInt8], pattern: [UInt8]) -> Int? {
        var parts = unsafe tm()
        unsafe parts.tm_mday = 1
        let (text, pattern) = (
            (text + [0]).map(CChar.init(bitPattern:)), (pattern + [0]).map(CChar.init(bitPattern:))
        )
        guard unsafe strptime(text, pattern, &parts) != nil else { return nil }
        // `timegm` ignores the offset that `%z` has read, and clears it.
        let offset = unsafe parts.tm_gmtoff
        return unsafe timegm(&parts) - offset
    }

    /// By `strftime`; nil if the text is empty, or longer than 1 KiB.
    public func formatted(_ pattern: [UInt8]) -> [UInt8]? {
        var (text, parts) = unsafe ([CChar](repeating: 0, count: 1024), parts)
        let count = unsafe strftime(
            &text, text.count, pattern.map(CChar.init(bitPattern:)) + [0], &parts)
        return count == 0 ? nil : text.prefix(count).map(UInt8.init(bitPattern:))
    }
}
