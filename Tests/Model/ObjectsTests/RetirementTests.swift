import MartletCausality
import MartletEssentials
import Testing

@testable import MartletObjects

/// Retiring the actors that restarts leave in a collection.
struct RetirementTests {
    private static let increment = SortedSetEdit.increment(Site.bytes("m"), by: 1)

    /// Three equal replicas, each of which has added 1 in each of its runs.
    private func sites(runs: UInt64) throws -> [Site] {
        var sites = (1...3).map { Site($0) }
        for run in 1...runs {
            for index in sites.indices {
                sites[index].actor = Actor(node: sites[index].actor.node, epochMs: run)
                sites[index].score(Self.increment)
                try spread(sites[index], to: &sites)
            }
        }
        return sites
    }

    private func spread(_ source: Site, to sites: inout [Site]) throws {
        for index in sites.indices { try sites[index].take(source) }
    }

    private func retire(_ site: inout Site, before epochMs: UInt64) {
        for node in 1...3 as ClosedRange<UInt16> {
            site.object.retireActors(of: NodeNumber(rawValue: node), beforeEpochMs: epochMs)
        }
        site.score(Self.increment)
    }

    @Test func `after 100 restarts a member is nearly as small as a new one`() throws {
        var (old, new) = (try sites(runs: 100)[0], try sites(runs: 1)[0])
        let events = old.object.context.eventCount
        retire(&old, before: 100)
        retire(&new, before: 1)
        #expect(old.text == "m=301.0")
        #expect(old.object.context.eventCount == events + 1)
        #expect(2 * old.object.encoded().count < 3 * new.object.encoded().count)
    }

    @Test func `concurrent folds and an old copy count every increment once`() throws {
        var all = try sites(runs: 10)
        retire(&all[0], before: 10)
        retire(&all[1], before: 6)
        all[2].score(Self.increment)
        for source in try all + sites(runs: 4) { try spread(source, to: &all) }
        #expect(
            all.allSatisfy { $0.text == "m=33.0" && $0.object.encoded() == all[0].object.encoded() }
        )
    }

    @Test func `a member that was removed does not return with a retired actor`() throws {
        var site = try sites(runs: 3)[0]
        retire(&site, before: 3)
        site.write(.edit(.sortedSet([.remove(Site.bytes("m")), .set(Site.bytes("n"), score: 1)])))
        try site.take(sites(runs: 2)[1])
        #expect(site.text == "n=1.0")
    }

    @Test func `a new cluster may use the retired epochs`() throws {
        var site = try sites(runs: 10)[0]
        retire(&site, before: 10)
        #expect(try Object(importing: site.object.encoded(), actorsMax: 50, entriesMax: 50) == nil)
        site.object = try Object(decoding: site.object.withoutRetiredActors.encoded())
        var other = Site(2)
        other.score(Self.increment)
        try site.take(other)
        #expect(site.text == "m=32.0")
    }
}
