import MartletObjects
import Testing

/// A `RESTORE` with an unknown outcome is sent again, through a node that has not seen it.
struct RepeatedReplacementTests {
    private var (a, b) = (Site(1), Site(2, nowMs: 2_000))

    private func list(_ values: String...) -> Mutation {
        .replace(.list(values.map(Site.bytes)), deadline: .remove)
    }

    @Test(arguments: [3, 100])
    mutating func `concurrent copies of one list merge into that list`(count: Int) throws {
        let value = Value.list((0..<count).map { [UInt8($0 % 2)] })
        a.write(.replace(value, deadline: .remove))
        b.write(.replace(value, deadline: .remove))
        try a.sync(&b)
        #expect(a.value == value && a.object == b.object)
    }

    @Test mutating func `the merged list can be edited like any other`() throws {
        a.write(list("x", "y", "z"))
        b.write(list("x", "y", "z"))
        b.push("last")
        try a.sync(&b)
        a.list(.remove(0..<1))
        a.list(.pushFirst([Site.bytes("first")]))
        try a.sync(&b)
        #expect(b.text == "first y z last")
    }

    @Test mutating func `different lists both survive, each in one piece`() throws {
        a.write(list("x", "y"))
        b.write(list("x", "z"))
        try a.sync(&b)
        #expect(["x y x z", "x z x y"].contains(a.text))
    }
}
