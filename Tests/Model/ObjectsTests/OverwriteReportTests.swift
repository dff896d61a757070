import MartletCausality
import Testing

@testable import MartletObjects

/// A `SET` or `DEL` whose coordinator has not seen the collection that it replaces.
struct OverwriteReportTests {
    private var (coordinator, replica, other) = (Site(1), Site(2, nowMs: 9000), Site(3))

    private mutating func overwrite(_ mutation: Mutation) throws -> Overwrite {
        other.push("first")
        try replica.take(other)
        replica.list(.pushLast((0..<500).map { Site.bytes("job\($0)") }))
        coordinator.write(mutation)
        try replica.take(coordinator)
        return try #require(Overwrite(leaving: coordinator.object, by: coordinator.actor.node))
    }

    @Test(arguments: [false, true])
    mutating func `a report without cells removes them all, but no later ones`(isDeletion: Bool)
        throws
    {
        let overwrite = try overwrite(
            isDeletion ? .delete : .assign(Site.bytes("new"), deadline: .remove))
        let record = try #require(overwrite.withoutCells(replica.object, wasKnown: false)).encoded()
        #expect(record.count < 300 && replica.object.cellCount == 501)
        let report = try Object(decoding: record)
        let rest = overwrite.rest(in: report, wasKnown: false)
        #expect(!rest.isEmpty)
        _ = coordinator.object.merge(report)
        let dot = coordinator.nextDot
        coordinator.object.write(nil, seen: rest.sighting, dot: dot, stamp: Timestamp(wallMs: 9500))
        try replica.take(coordinator)
        #expect(replica.object.cellCount == 0 && replica.text == (isDeletion ? nil : "new"))
        other.push("later")
        try replica.take(other)
        #expect(replica.object.cellCount == 1)
    }

    @Test mutating func `cells that may have followed the overwrite are not left out`() throws {
        let overwrite = try overwrite(.assign(Site.bytes("new"), deadline: .remove))
        #expect(overwrite.withoutCells(replica.object, wasKnown: true) != nil)
        replica.push("after")
        #expect(overwrite.withoutCells(replica.object, wasKnown: true) == nil)
    }
}
