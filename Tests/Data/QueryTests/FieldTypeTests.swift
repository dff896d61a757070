import MartletEssentials
import MartletRESP
import Testing

@testable import MartletQuery

@Suite struct FieldTypeTests {
    private func words(_ text: String) -> [[UInt8]] {
        text.split(separator: " ").map { Array($0.utf8) }
    }

    private func hash(_ value: [UInt8]) throws -> KeyContents {
        try #require(KeyContents(.array([.integer(0), .bulk("f"), .bulk(value)]), isJSON: false))
    }

    /// Palermo and Catania are 190 and 56 km from 15, 37.
    @Test(arguments: [
        ("15 37 200 km", [0, 1]), ("15 37 100 KM", [1]), ("15 37 35 mi", []),
        ("-179.99 0 5000 m", [2]), ("0 0 30000 km", [0, 1, 2]),
    ])
    func `a circle finds its places, and their postings`(_ circle: String, _ expected: [Int]) throws
    {
        let places = ["13.361389,38.115556", "15.087269 37.502669", "180, 0", "0,89", "here"]
        let index = LocalIndex(id: 1, try IndexSchema(words("SCHEMA f GEO")))
        let request = try SearchRequest([Array("@f:[\(circle)]".utf8)], index.schema)
        let rows = try places.map { index.schema.row(of: try hash(Array($0.utf8))) }
        let matcher = Matcher(request, nowMs: 0)
        #expect(rows.indices.filter { matcher.verdict(on: rows[$0]).ifFar } == expected)
        let option = try SearchRequest(words("* GEOFILTER f " + circle)[...], index.schema)
        #expect(
            rows.indices.filter { Matcher(option, nowMs: 0).verdict(on: rows[$0]).ifFar }
                == expected)
        let ranges = try #require(request.leaves[0].postings(index.keys))
        for posting in expected.map({ index.postings(of: 0, in: rows[$0])[0] }) {
            let isListed = ranges.contains {
                !posting.lexicographicallyPrecedes($0.from)
                    && posting.lexicographicallyPrecedes($0.to)
            }
            #expect(isListed)
        }
    }

    @Test(arguments: [("$", false), ("$[*]", true)])
    func `several vectors need a path with several matches`(_ path: String, _ isValid: Bool) throws
    {
        let field =
            "ON JSON SCHEMA \(path) AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
        let contents = try #require(
            KeyContents(.array([.integer(0), .bulk("[[1],[2]]")]), isJSON: true))
        #expect(try IndexSchema(words(field)).row(of: contents).has(0))
        #expect(
            try IndexSchema([IndexSchema.secondFormat] + words(field)).row(of: contents).has(0)
                == isValid)
    }

    @Test(arguments: [
        ("FLOAT64", "1e300", true), ("FLOAT16", "65504", true), ("FLOAT16", "70000", false),
    ])
    func `a vector has the range of its type`(_ type: String, _ number: String, _ isValid: Bool)
        throws
    {
        let field = "ON JSON SCHEMA $ AS v VECTOR FLAT 6 TYPE \(type) DIM 1 DISTANCE_METRIC L2"
        let contents = KeyContents(.array([.integer(0), .bulk("[\(number)]")]), isJSON: true)
        let schema = try IndexSchema([IndexSchema.thirdFormat] + words(field))
        #expect(schema.row(of: try #require(contents)).has(0) == isValid)
    }

    /// The bits of 3 and of 0.5.
    private static let vectors: [(String, UInt64, UInt64)] = [
        ("FLOAT16", 0x4200, 0x3800), ("BFLOAT16", 0x4040, 0x3F00),
        ("FLOAT32", 0x4040_0000, 0x3F00_0000), ("FLOAT64", 3.0.bitPattern, 0.5.bitPattern),
    ]

    @Test(arguments: vectors)
    func `every type of vector has the same distances`(
        _ type: String, _ three: UInt64, _ half: UInt64
    ) throws {
        let size = try #require(Int(type.suffix(2))) / 8
        func vector(_ bits: UInt64...) -> [UInt8] {
            bits.flatMap { word in (0..<size).map { UInt8(truncatingIfNeeded: word >> (8 * $0)) } }
        }
        let field = "f VECTOR FLAT 6 TYPE \(type) DIM 2 DISTANCE_METRIC L2"
        let query =
            [Array("*=>[KNN 1 @f $q]".utf8)] + words("DIALECT 2 PARAMS 2 q") + [vector(half, 0)]
        let document = KeyContents(.array([.integer(0), .bulk("{\"f\":[3,0.5]}")]), isJSON: true)
        for (head, contents) in [
            ("SCHEMA ", try hash(vector(three, half))),
            ("ON JSON SCHEMA $.f AS ", try #require(document)),
        ] {
            let schema = try IndexSchema(words(head + field))
            #expect(
                try SearchRequest(query[...], schema).vector?.distance(to: contents, schema) == 6.5)
        }
        let schema = try IndexSchema(words("SCHEMA " + field))
        #expect(schema.row(of: try hash(vector(three))).fields[0].flags == .invalid)
    }
}
