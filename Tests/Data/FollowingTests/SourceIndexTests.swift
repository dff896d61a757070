import MartletFollowing
import MartletRESP
import Testing

@Suite struct SourceIndexTests {
    /// The arguments for a reply in which brackets enclose arrays, and `''` is an empty string.
    private func arguments(_ info: String) -> String? {
        var open: [[Reply]] = [[]]
        for word in info.split(whereSeparator: \.isWhitespace).map(String.init) {
            if word == "[" {
                open.append([])
                continue
            }
            let scalar = Int64(word).map(Reply.integer) ?? .simple(word == "''" ? "" : word)
            let item = word == "]" ? .array(open.removeLast()) : scalar
            open[open.count - 1].append(item)
        }
        return SourceIndex(name: [], info: .array(open[0])).arguments?
            .map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
    }

    @Test func `an index of RediSearch`() {
        let info = """
            index_name i index_options [ NOFREQS ] index_definition [ key_type JSON
            prefixes [ a: b: ] default_score 0.5 payload_field __payload indexes_all false ]
            attributes [
              [ identifier $.t attribute t type TEXT WEIGHT 2 SORTABLE NOSTEM ]
              [ identifier $.g attribute 7 type TAG SEPARATOR '' CASESENSITIVE ]
              [ identifier $.v attribute v type VECTOR algorithm HNSW data_type FLOAT32 dim 4
                distance_metric L2 M 8 ef_construction 100 INDEXMISSING ] ]
            num_docs 3 stopwords_list [ ]
            """
        #expect(
            arguments(info) == """
                ON JSON PREFIX 2 a: b: SCORE 0.5 NOFREQS STOPWORDS 0 SCHEMA \
                $.t AS t TEXT WEIGHT 2 SORTABLE NOSTEM $.g AS 7 TAG CASESENSITIVE \
                $.v AS v VECTOR HNSW 10 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 M 8 \
                EF_CONSTRUCTION 100 INDEXMISSING
                """)
    }

    @Test func `an index of Valkey Search`() {
        let info = """
            index_definition [ key_type HASH prefixes [ ] default_score 1 score_field '' ]
            attributes [
              [ identifier g attribute g type TAG SEPARATOR | CASESENSITIVE 0 size 3 ]
              [ identifier t attribute t type TEXT WITH_SUFFIX_TRIE 0 NO_STEM 1 WEIGHT 1 ]
              [ identifier v attribute v type VECTOR index [ capacity 9 dimensions 4
                distance_metric IP data_type FLOAT32 algorithm [ name FLAT block_size 9 ] ] ] ]
            """
        #expect(
            arguments(info) == """
                ON HASH PREFIX 0 SCHEMA g AS g TAG SEPARATOR | t AS t TEXT WEIGHT 1 NOSTEM \
                v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 4 DISTANCE_METRIC IP
                """)
    }

    @Test func `a definition is never weakened`() {
        let head = "index_definition [ key_type HASH filter @a>1 default_language german ]"
        #expect(
            arguments("\(head) attributes [ [ identifier a type GEO ] ]")
                == "ON HASH FILTER @a>1 LANGUAGE german SCHEMA a AS a GEO")
        #expect(arguments("\(head) attributes [ [ identifier v type VECTOR ] ]") == nil)
        #expect(arguments(head) == nil)
    }
}
