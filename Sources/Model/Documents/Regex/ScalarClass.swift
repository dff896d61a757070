/// The Unicode scalars that one position of a regular expression accepts.
struct ScalarClass {
    /// `\d`, `\s` and `\w`, as Unicode Technical Standard 18 defines them.
    enum Kind {
        case digit, space, word

        func contains(_ scalar: Unicode.Scalar) -> Bool {
            switch (self, scalar) {
            case (.digit, "0"..."9"), (.space, "\t"..."\r"), (.space, " "): true
            case (.word, "a"..."z"), (.word, "A"..."Z"), (.word, "0"..."9"), (.word, "_"): true
            case (_, "\0"..."\u{7F}"): false
            case (.digit, _): scalar.properties.generalCategory == .decimalNumber
            case (.space, _): scalar.properties.isWhitespace
            case (.word, _):
                scalar.properties.isAlphabetic || scalar.properties.isJoinControl
                    || Self.wordCategories.contains(scalar.properties.generalCategory)
            }
        }

        private static let wordCategories: [Unicode.GeneralCategory] = [
            .decimalNumber, .connectorPunctuation, .nonspacingMark, .spacingMark, .enclosingMark,
        ]
    }

    enum Item {
        case range(ClosedRange<Unicode.Scalar>)
        case kind(Kind, isNegated: Bool)
    }

    /// For each scalar with other cases, all that equal it under simple case folding. Looked up
    /// and never iterated.
    private static let cases: [Unicode.Scalar: [Unicode.Scalar]] = {
        func single(_ text: String) -> Unicode.Scalar? {
            text.unicodeScalars.count == 1 ? text.unicodeScalars.first : nil
        }
        func folded(_ scalar: Unicode.Scalar) -> Unicode.Scalar {
            let upper = single(scalar.properties.uppercaseMapping) ?? scalar
            return single(upper.properties.lowercaseMapping) ?? scalar
        }
        // Later planes have no cases, and only Turkish equates the dotless i with I.
        let cased = (UInt32(0)..<0x20000).lazy.compactMap { Unicode.Scalar($0) }
            .filter { $0.properties.changesWhenCaseMapped && $0 != "ı" }
        let groups = Dictionary(grouping: cased, by: folded)
        return Dictionary(uniqueKeysWithValues: cased.map { ($0, groups[folded($0)] ?? []) })
    }()

    var items: [Item] = []
    var isNegated = false
    var ignoresCase = false

    /// The work of `contains`, in bytes read. A look-up in Unicode's tables takes about 60 ns.
    func cost(of scalar: Unicode.Scalar) -> Int {
        items.count * (ignoresCase ? 4 : 1) * (scalar.isASCII ? 1 : 8)
    }

    func contains(_ scalar: Unicode.Scalar) -> Bool {
        guard ignoresCase, let cases = Self.cases[scalar] else { return lists(scalar) != isNegated }
        return cases.contains(where: lists) != isNegated
    }

    private func lists(_ scalar: Unicode.Scalar) -> Bool {
        items.contains { item in
            switch item {
            case .range(let range): range.contains(scalar)
            case .kind(let kind, let isNegated): kind.contains(scalar) != isNegated
            }
        }
    }
}
