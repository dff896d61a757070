import MartletEssentials
import MartletPlacement
import Testing

/// The solver's requirements, over what admins do to clusters.
@Suite struct PlacementLawTests {
    private static let steps = 6

    @Test(arguments: 0..<40 as Range<UInt64>)
    func `every operation keeps the rules`(seed: UInt64) {
        var admin = AdminOperations(seed: seed)
        var table = admin.solve(previous: nil)
        #expect(admin.rules(table).violations(previous: nil) == [])
        for step in 0..<Self.steps {
            let operation = admin.act()
            let previous = table
            table = admin.solve(previous: previous)
            #expect(
                admin.rules(table).violations(previous: previous) == [],
                "\(operation) in step \(step) of seed \(seed)")
        }
    }

    /// The flow finds the least number of moves, which no closed formula tells; these bounds from
    /// below are close to it.
    @Test(arguments: AdminOperations.Operation.allCases)
    func `an operation moves hardly more than it must`(
        operation: AdminOperations.Operation
    ) throws {
        var movesTotal = 0
        var boundTotal = 0
        for seed in 100..<120 as Range<UInt64> {
            var admin = AdminOperations(seed: seed)
            let previous = admin.solve(previous: nil)
            admin.perform(operation)
            let table = admin.solve(previous: previous)
            let figures = PlacementFigures(
                table: table, members: admin.members, previous: previous)
            let moves = try #require(figures.moves)
            let bound = max(
                try #require(figures.movesMin), admin.rules(table).zoneMovesMin(from: previous))
            #expect(moves >= bound)
            // Rounding may cost one more where shares are not whole.
            if !admin.hasZones { #expect(moves <= bound + 1, "seed \(seed)") }
            movesTotal += moves
            boundTotal += bound
        }
        // The bounds do not see that a new zone asks another share of all nodes.
        let tolerance = operation == .changeZone ? 1.4 : 1.05
        #expect(Double(movesTotal) <= tolerance * Double(boundTotal))
    }

    @Test func `without a change nothing moves and no role changes`() {
        for seed in 200..<220 as Range<UInt64> {
            let admin = AdminOperations(seed: seed)
            let table = admin.solve(previous: nil)
            #expect(admin.solve(previous: table) == table, "seed \(seed)")
        }
    }

    @Test func `the order of members does not matter`() {
        for seed in 300..<320 as Range<UInt64> {
            var admin = AdminOperations(seed: seed)
            let table = admin.solve(previous: nil)
            admin.shuffleMembers()
            #expect(admin.solve(previous: nil) == table, "seed \(seed)")
            _ = admin.act()
            let next = admin.solve(previous: table)
            admin.shuffleMembers()
            #expect(admin.solve(previous: table) == next, "seed \(seed)")
        }
    }
}
