// What ranking text needs from C, as safe and pure functions.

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
