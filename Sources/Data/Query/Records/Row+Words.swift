internal import MartletEssentials
internal import MartletKernels

/// The words of a row's text fields, as one text.
extension Row {
    /// Between the last word of a text and the first of the next in the same field, as in Redis.
    private static let textGap = 100

    func forEachWord(
        _ schema: IndexSchema, _ body: (ArraySlice<UInt8>, _ field: Int, _ position: Int) -> Void
    ) {
        var position = 0
        for field in schema.textFields {
            _ = containsTerm(in: field) { word in
                position += word.isEmpty ? Self.textGap - 1 : 1
                if !word.isEmpty { body(bytes[word], field, position) }
                return false
            }
        }
    }

    /// The number of words, by the weights of their fields.
    public func length(_ schema: IndexSchema) -> Double {
        var length = 0.0
        for field in schema.textFields {
            var count = 0
            _ = containsTerm(in: field) { word in
                if !word.isEmpty { count += 1 }
                return false
            }
            length += Double(count) * schema.fields[field].frequency(isInflection: false)
        }
        return length
    }

    /// Its record, which spares queries the stemming of all its words.
    func record(_ schema: IndexSchema) -> [UInt8] {
        guard schema.format > .first, !schema.textFields.isEmpty else { return bytes }
        var record = bytes
        record.appendVarint(UInt64(peakFrequency(schema, Stemmer())))
        return record
    }

    /// That of the commonest word, or of the inflections of one stem.
    func peakFrequency(_ schema: IndexSchema, _ stemmer: Stemmer) -> Double {
        // For each word: its own frequency, and what it adds to that of its stem. The order of
        // adding them does not matter.
        var words: [ArraySlice<UInt8>: SIMD2<Double>] = [:]
        var stems: [[UInt8]: Double] = [:]
        forEachWord(schema) { word, index, _ in
            let field = schema.fields[index]
            let asInflection = field.has(.noStem) ? 0 : field.frequency(isInflection: true)
            words[word, default: .zero] += SIMD2(field.frequency(isInflection: false), asInflection)
        }
        for (word, frequency) in words where word.count >= Stem.inflectionSizeMin {
            let stem = stemmer.stem(word)
            if stem[...] != word { stems[stem, default: 0] += frequency.y }
        }
        return max(words.values.lazy.map(\.x).max() ?? 0, stems.values.max() ?? 0)
    }
}
