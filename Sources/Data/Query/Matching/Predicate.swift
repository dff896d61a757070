internal import MartletObjects

/// The condition of a query, as a tree.
public struct Predicate: Sendable {
    public enum Kind: Sendable, Equatable {
        case everything, nothing
        /// The index of a `Leaf` of the query. Its parts are the terms by which it is scored.
        case leaf(Int)
        /// One of `SearchRequest.terms`, in one of these fields.
        case term(Int, fields: [Int])
        case hasField(Int)
        /// The key's vector is within the radius of the query's `VectorClause`.
        case isNear
        case all, any, not
        /// Its parts follow each other.
        case phrase
        /// Always true. Its part counts towards the score.
        case optional
    }

    public let kind: Kind
    public internal(set) var parts: [Predicate]
    var weight = 1.0
    /// Set for `all`.
    var proximity: Proximity?
    /// Whether the parser must add no parts to it.
    var isClosed = false

    init(_ kind: Kind, _ parts: [Predicate] = []) { (self.kind, self.parts) = (kind, parts) }

    /// The vector ranges that every match must be within.
    var requiredRangeCount: Int {
        kind == .isNear ? 1 : kind == .all ? parts.reduce(0) { $0 + $1.requiredRangeCount } : 0
    }

    /// Whether a word outside a negation counts towards the score.
    func ranksText(_ schema: IndexSchema) -> Bool {
        if case .term(_, let fields) = kind { return schema.fields[fields[0]].isText }
        return kind != .not && parts.contains { $0.ranksText(schema) }
    }
}

/// How near the words of a conjunction have to be.
struct Proximity: Sendable {
    /// The most words that may be between them.
    var slop: Int?
    var isOrdered = false
}

/// A condition that holds if one value of one of its fields passes a test.
///
/// After a merge each value is that of some replica, so that replica finds the key by the same
/// leaf. No such thing holds for two leaves together.
public struct Leaf: Sendable {
    enum Test: Sendable {
        case numbers(ClosedRange<ExactNumber>)
        case area(GeoArea)
        /// Ascending.
        case oneOf([[UInt8]])
        /// A word, its stem, or an inflection. A field with `NOSTEM` has no inflections, and has
        /// the stem only if the query names no field.
        case word([UInt8], Stem, isScoped: Bool)
        /// A longer word with this stem, other than the stem itself.
        case inflection(Stem)
        case pattern(TermPattern)
        case fuzzy(FuzzyTerm)
    }

    let fields: [Int]
    let test: Test
}

/// What the forms of a word have in common.
struct Stem: Sendable {
    /// Redis does not stem the shorter words of a text.
    static let inflectionSizeMin = 4

    let bytes: [UInt8]
    /// What all of them begin with, by which their postings are found.
    let prefix: [UInt8]

    /// Porter2 only removes the end of a word, apart from its last two letters: "dying" becomes
    /// "die", "skies" "sky", and "sensibility" "sensibl".
    init(_ stem: [UInt8]) {
        let changeable = stem.dropFirst().suffix(2).reversed().prefix { "eily".utf8.contains($0) }
        (bytes, prefix) = (stem, stem.dropLast(changeable.count))
    }
}

/// A term with wildcards.
struct TermPattern: Sendable {
    enum Part: Sendable, Equatable {
        case byte(UInt8)
        case anyCharacter
        case anyBytes
    }

    let parts: [Part]

    /// What precedes the first wildcard.
    var prefix: [UInt8] {
        var bytes: [UInt8] = []
        for part in parts {
            guard case .byte(let byte) = part else { break }
            bytes.append(byte)
        }
        return bytes
    }

    /// Only the last `anyBytes` that was met can still take more, so there is no recursion.
    func matches(_ term: ArraySlice<UInt8>) -> Bool {
        var (place, index) = (0, term.startIndex)
        var star: (place: Int, index: Int)?
        while index < term.endIndex {
            let part = place < parts.count ? parts[place] : nil
            if part == .anyBytes {
                (place, star) = (place + 1, (place + 1, index))
                if place == parts.count { return true }
            } else if part == .byte(term[index]) {
                (place, index) = (place + 1, index + 1)
            } else if part == .anyCharacter {
                (place, index) = (place + 1, index + 1)
                while index < term.endIndex, UTF8.isContinuation(term[index]) { index += 1 }
            } else {
                guard let last = star else { return false }
                (place, index, star) = (last.place, last.index + 1, (last.place, last.index + 1))
            }
        }
        return parts[place...].allSatisfy { $0 == .anyBytes }
    }
}

/// The terms within a Levenshtein distance of one, counted in characters.
struct FuzzyTerm: Sendable {
    let characters: [Unicode.Scalar]
    private let distance: Int
    private let findsEmptyText: Bool

    init(_ term: [UInt8], distance: Int, findsEmptyText: Bool) {
        self.findsEmptyText = findsEmptyText
        (characters, self.distance) = (
            Array(String(decoding: term, as: UTF8.self).unicodeScalars), distance
        )
    }

    func matches(_ term: ArraySlice<UInt8>) -> Bool {
        let count = term.count { !UTF8.isContinuation($0) }
        guard abs(count - characters.count) <= distance, count > 0 || findsEmptyText else {
            return false
        }
        // The distances of its prefixes from what was read of the other.
        var row = Array(0...characters.count)
        for other in String(decoding: term, as: UTF8.self).unicodeScalars {
            var diagonal = row[0]
            row[0] += 1
            for (place, own) in characters.enumerated() {
                let best = min(
                    row[place] + 1, row[place + 1] + 1, diagonal + (own == other ? 0 : 1))
                (diagonal, row[place + 1]) = (row[place + 1], best)
            }
        }
        return row[characters.count] <= distance
    }
}
