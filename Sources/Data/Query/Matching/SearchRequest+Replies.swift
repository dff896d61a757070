internal import MartletDocuments
internal import MartletKernels
internal import MartletObjects
public import MartletRESP

/// What `FT.SEARCH` replies.
extension SearchRequest {
    /// The fields or top-level members that are needed to check a match and to show it; nil for
    /// all.
    public var sources: [[UInt8]]? {
        guard showsContents else { return schema.sources }
        guard !showsAll, var names = schema.sources else { return nil }
        for output in outputs {
            switch output.source {
            case .key, .distance: break
            case .field(let name, _), .lowercased(let name): names.append(name)
            case .path(let path):
                guard let member = path.member else { return nil }
                names.append(member)
            }
        }
        return names.distinct
    }

    /// The names and values of one result. Nil if they would exceed `sizeMax` bytes.
    ///
    /// - Parameter distance: nil for a key without a vector.
    public func fields(of contents: KeyContents, key: [UInt8], distance: Double?, sizeMax: Int)
        -> [Reply]?
    {
        guard showsContents else { return [] }
        var (items, room) = ([Reply](), sizeMax)
        for output in outputs {
            let value: [UInt8]? =
                switch output.source {
                case .key: key
                case .distance: distance.flatMap { Datum.number($0).text }
                case .field(let name, let isNumeric):
                    contents.field(named: name).map {
                        (isNumeric ? Datum(number: $0.value)?.text : nil) ?? $0.value
                    }
                case .lowercased(let name):
                    contents.field(named: name).map { Tokenizer.lowercased($0.value[...]) }
                case .path(let path):
                    text(at: path, of: contents, sizeMax: room, sharers: outputs.count)
                }
            guard let value else { continue }
            room -= value.count
            guard room >= 0 else { return nil }
            items += [.bulk(output.name), .bulk(value)]
        }
        guard showsAll else { return items }
        if let document = contents.document {
            let text = showsAllMatches ? "[".utf8 + document.bytes + "]".utf8 : document.bytes
            return items + [.bulk("$"), .bulk(text)]
        }
        let shown = stride(from: 0, to: items.count, by: 2).map { items[$0] }
        for field in contents.fields where !shown.contains(.bulk(field.name)) {
            items += [.bulk(field.name), .bulk(field.value)]
        }
        return items
    }

    /// The first match, and a string without its quotes. It stops once it has more than `sizeMax`.
    func text(at path: JSONPath, of contents: KeyContents, sizeMax: Int, sharers: Int) -> [UInt8]? {
        guard let document = contents.document,
            let matches = contents.matches(of: path, sharers: sharers),
            let first = matches.first
        else { return nil }
        if showsAllMatches {
            var text: [UInt8] = []
            for match in matches where text.count <= sizeMax {
                text.append(text.isEmpty ? UInt8(ascii: "[") : UInt8(ascii: ","))
                text += document.bytes[match]
            }
            return text + "]".utf8
        }
        return switch document.kind(of: first) {
        case .null: nil
        case .boolean: Array((document.bytes[first].first == UInt8(ascii: "t") ? "1" : "0").utf8)
        case .string: document.string(first)
        case .number, .array, .object: document[first]
        }
    }

    /// For `WITHSORTKEYS`: `#` and a number, or `$` and a text.
    private func sortKey(of result: Result) -> Reply {
        var number = order == .distance ? result.distance : nil
        if case .field(let field) = order, let bytes = result.sortKey {
            guard schema.fields[field].hasNumbers else { return .bulk(Array("$".utf8) + bytes) }
            number = Double(ordered: bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) })
        }
        return number.map { .bulk(Array("#".utf8) + generalFormat($0, digits: 17)) } ?? .null
    }

    /// One key of the page.
    public struct Result: Sendable {
        let key: [UInt8]
        let score: Double
        let distance: Double?
        let sortKey: ArraySlice<UInt8>?
        let fields: [Reply]

        public init(
            key: [UInt8], score: Double, distance: Double?, sortKey: ArraySlice<UInt8>?,
            fields: [Reply]
        ) {
            (self.distance, self.sortKey) = (distance, sortKey)
            (self.key, self.score, self.fields) = (key, score, fields)
        }
    }

    public func reply(total: Int, _ results: [Result], in version: RESPVersion) -> Reply {
        guard version == .three else {
            var items = [Reply.integer(Int64(total))]
            for result in results {
                items.append(.bulk(result.key))
                if showsScores { items.append(.double(result.score)) }
                if showsSortKeys { items.append(sortKey(of: result)) }
                if showsContents { items.append(.array(result.fields)) }
            }
            return .array(items)
        }
        let entries = results.map { result -> Reply in
            var items: [Reply] = [.simple("id"), .bulk(result.key)]
            if showsScores { items += [.simple("score"), .double(result.score)] }
            if showsSortKeys { items += [.simple("sortkey"), sortKey(of: result)] }
            if showsContents { items += [.simple("extra_attributes"), .map(result.fields)] }
            return .map(items + [.simple("values"), .array([])])
        }
        return .searchResults(entries, total: .integer(Int64(total)))
    }
}

extension Reply {
    /// The reply to a query in RESP3.
    static func searchResults(_ entries: [Reply], total: Reply) -> Reply {
        .map([
            .simple("attributes"), .array([]), .simple("format"), .simple("STRING"),
            .simple("results"), .array(entries), .simple("total_results"), total,
            .simple("warning"), .array([]),
        ])
    }
}
