import MartletPlatform
import Testing

@testable import martlet_sim

@Suite struct SeedRecordTests {
    @Test func `a record is written in the order of its names`() throws {
        let record = try SeedRecord(parsing: "b 2\n\na 18446744073709551615\n", from: "f")
        #expect(record.seeds == ["a": .max, "b": 2])
        #expect(record.text == "a 18446744073709551615\nb 2\n")
    }

    @Test(arguments: ["a", "a b", "a 1 2"]) func `a malformed line is named`(line: String) {
        #expect(throws: Failure.failed("f: expected a bug's name and a seed, found '\(line)'")) {
            try SeedRecord(parsing: line, from: "f")
        }
    }
}
