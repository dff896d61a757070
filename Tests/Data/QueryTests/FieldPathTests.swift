import Testing

@testable import MartletQuery

@Suite struct FieldPathTests {
    private func feature(of path: String) throws -> String? {
        let arguments = ["ON", "JSON", "SCHEMA", path, "AS", "f", "TAG"]
        return try IndexSchema(arguments.map { Array($0.utf8) }).sixthLevelFeature
    }

    @Test(arguments: ["$.first name", "$.a@b[ 0, -1 ]", "$.a[?( @.b == 'x' && @ )].c", "a..b"])
    func `a path of feature level 5 stays valid at that level`(path: String) throws {
        #expect(try feature(of: path) == nil)
    }

    @Test(arguments: [
        "$.a[?(@ =~ 'x')]", "$.a[?(@b)]", "$.a[?(@ .b)]", "$[0] [1]", "$. [0]", "$[-0]",
        "$[9007199254740992]", "$['\t']", "$a",
    ])
    func `other syntax needs feature level 6`(path: String) throws {
        #expect(try feature(of: path) != nil)
    }
}
