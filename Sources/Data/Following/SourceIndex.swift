internal import MartletEssentials
public import MartletRESP

/// A search index of the source, as the `FT.CREATE` that its `FT.INFO` amounts to.
///
/// It reads the replies of RediSearch and of Valkey Search. An option that changes the index's
/// contents is kept even if Martlet lacks it, so that the definition is rejected and not weakened.
public struct SourceIndex: Sendable, Equatable {
    private typealias Words = [[UInt8]]

    /// Older releases of RediSearch report these for every index.
    private static let defaults = [
        "default_language": "english", "default_score": "1", "language_field": "__language",
        "score_field": "__score", "payload_field": "__payload",
    ]
    private static let ruleOptions = [
        ("filter", "FILTER"), ("default_language", "LANGUAGE"),
        ("language_field", "LANGUAGE_FIELD"), ("default_score", "SCORE"),
        ("score_field", "SCORE_FIELD"), ("payload_field", "PAYLOAD_FIELD"),
    ]
    private static let vectorOptions = [
        ("data_type", "TYPE"), ("dim", "DIM"), ("dimensions", "DIM"),
        ("distance_metric", "DISTANCE_METRIC"),
    ]
    private static let graphOptions = [
        ("m", "M"), ("ef_construction", "EF_CONSTRUCTION"), ("ef_runtime", "EF_RUNTIME"),
    ]

    public let name: [UInt8]
    /// Those after the name; nil if the reply does not have the whole definition.
    public let arguments: [[UInt8]]?

    public init(name: [UInt8], info: Reply) {
        self.name = name
        let info = Properties(info)
        let fields = info["attributes"].items.map { Self.arguments(ofField: Properties($0)) }
        let rules = Properties(info["index_definition"])
        guard let type = rules["key_type"].word, !fields.isEmpty, !fields.contains(nil) else {
            arguments = nil
            return
        }
        var words = [Array("ON".utf8), type]
        words += Self.list("PREFIX", rules["prefixes"]) + rules.options(Self.ruleOptions)
        words += info["index_options"].items.compactMap(\.word)
        words += Self.list("STOPWORDS", info["stopwords_list"])
        words += Self.list("STOPWORDS", info["stop_words"])
        arguments = words + [Array("SCHEMA".utf8)] + fields.flatMap { $0 ?? [] }
    }

    /// Tells whether the definition has changed.
    public var text: String { (arguments ?? []).map(\.percentEncoded).joined(separator: " ") }

    private static func arguments(ofField field: Properties) -> Words? {
        guard let identifier = field["identifier"].word, let type = field["type"].word else {
            return nil
        }
        var words = [identifier, Array("AS".utf8), field["attribute"].word ?? identifier, type]
        if field["type"].text == "VECTOR" {
            // Martlet's search is exact, whatever the algorithm.
            let isGraph = [field["algorithm"].text, field["name"].text].contains("HNSW")
            let options = field.options(vectorOptions + (isGraph ? graphOptions : []))
            guard field["data_type"].word != nil else { return nil }
            words += counted(isGraph ? "HNSW" : "FLAT", options)
        }
        words += field.options([("weight", "WEIGHT"), ("separator", "SEPARATOR")])
        return words + field.flags.map { Array($0.utf8) }
    }

    private static func list(_ option: String, _ reply: Reply) -> Words {
        guard case .array(let items) = reply else { return [] }
        return counted(option, items.compactMap(\.word))
    }

    private static func counted(_ option: String, _ words: Words) -> Words {
        [Array(option.utf8), Array("\(words.count)".utf8)] + words
    }

    /// Names and values in turn. Flags among them are in capitals, and Valkey gives them a 0 or 1.
    private struct Properties {
        private static let capitalizedNames = ["WEIGHT", "SEPARATOR", "M"]
        /// Valkey has a vector's options in these.
        private static let groups = ["index", "algorithm"]

        private var values: [String: Reply] = [:]
        private(set) var flags: [String] = []

        init(_ reply: Reply) {
            var rest = reply.items[...]
            while let name = rest.popFirst()?.text {
                if name == name.uppercased(), !Self.capitalizedNames.contains(name) {
                    let state =
                        ["0", "1"].contains(rest.first?.text) ? rest.removeFirst().text : ""
                    if state != "0" { flags.append(name.filter { $0 != "_" }) }
                } else if Self.groups.contains(name), case .array(let items) = rest.first {
                    rest = items + rest.dropFirst()
                } else {
                    values[name.lowercased()] = rest.popFirst()
                }
            }
        }

        subscript(name: String) -> Reply { values[name] ?? .null }

        /// Each option with its value, unless that is empty or the default.
        func options(_ names: [(property: String, option: String)]) -> Words {
            names.flatMap { property, option -> Words in
                guard let word = self[property].word, !word.isEmpty,
                    self[property].text != SourceIndex.defaults[property]
                else { return [] }
                return [Array(option.utf8), word]
            }
        }
    }
}

extension Reply {
    /// A string of either kind, or an integer's digits.
    public var word: [UInt8]? {
        if case .bulk(let bytes) = self { return bytes }
        if case .simple(let text) = self { return Array(text.utf8) }
        if case .integer(let number) = self { return [UInt8](decimal: number) }
        return nil
    }

    fileprivate var text: String? { word.map { String(decoding: $0, as: UTF8.self) } }

    fileprivate var items: [Reply] { if case .array(let items) = self { items } else { [] } }
}
