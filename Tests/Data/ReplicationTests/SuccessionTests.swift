import Testing

@testable import MartletReplication

/// Writes of keys on their way to other replicas: some read from one set of them, and some from
/// another.
@Suite struct SuccessionTests {
    /// The places that each of the two sets has, and how many of them a write needs.
    private struct Sides {
        var places: [Set<Int>]
        let required: [Int]
        /// Places of both sets, without those who stand in.
        let holders: Int

        init(_ own: Set<Int>, w: Int, _ other: Set<Int>, otherW: Int) {
            places = [own, other]
            required = [w, otherW]
            holders = own.union(other).count
        }

        var quorum: WriteQuorum {
            WriteQuorum(
                primaries: holders, requirement: WriteQuorum.Requirement(w: required[0]),
                WriteQuorum.Succession(
                    absent: absent(0), absentFromOther: absent(1),
                    requirement: WriteQuorum.Requirement(w: required[1])))
        }

        private func absent(_ side: Int) -> PlaceSet {
            var absent = PlaceSet()
            for place in 0..<holders where !places[side].contains(place) { absent.insert(place) }
            return absent
        }
    }

    /// Three replicas of which one is replaced by the one at place 3.
    private static func replacing(_ place: Int) -> Sides {
        Sides([0, 1, 2], w: 2, Set(0...3).subtracting([place]), otherW: 2)
    }

    @Test(arguments: 0..<3)
    func `a write needs its number among both`(replaced: Int) {
        let sides = Self.replacing(replaced)
        explore(sides.quorum, Model(sides))
    }

    @Test func `the one that comes does not count instead of the one that goes`() {
        var quorum = Self.replacing(2).quorum
        #expect(quorum.apply(.stored(by: 2, isDurable: true)) == .none)
        #expect(quorum.apply(.stored(by: 0, isDurable: true)) == .none)
        // Two of the three of before have it, and one of the three to come.
        #expect(quorum.apply(.stored(by: 3, isDurable: true)) == .acknowledge)
        quorum = Self.replacing(2).quorum
        #expect(quorum.apply(.stored(by: 3, isDurable: true)) == .none)
        #expect(quorum.apply(.stored(by: 0, isDurable: true)) == .none)
        #expect(quorum.apply(.failed(1)) == .none)
        #expect(quorum.apply(.failed(2)) == .reject(.init(stored: 1, required: 2)))
    }

    /// Whoever would read the one that is replaced reads the one that stands in for it.
    @Test(arguments: 0..<3, 0..<4)
    func `a stand-in counts where the one counts whose place it takes`(
        replaced: Int, target: Int
    ) {
        var sides = Self.replacing(replaced)
        var quorum = sides.quorum
        quorum.add(fallback: 4, for: target)
        for side in 0..<2 where sides.places[side].contains(target) {
            sides.places[side].insert(4)
        }
        explore(quorum, Model(sides))
    }

    @Test func `a write that is begun anew has no stand-ins`() {
        let sides = Self.replacing(1)
        var quorum = sides.quorum
        quorum.add(fallback: 4, for: 3)
        _ = quorum.apply(.stored(by: 4, isDurable: false))
        quorum.restart()
        explore(quorum, Model(sides))
    }

    /// From one replica to two, and back: before others are read, and after it.
    @Test func `there may be more replicas, or fewer`() {
        for w in 1...2 {
            let growing = [
                Sides([0], w: 1, [0, 1], otherW: w), Sides([0, 1], w: w, [0], otherW: 1),
            ]
            for sides in growing { explore(sides.quorum, Model(sides)) }
        }
    }

    @Test func `a stand-in is no primary of either`() {
        var quorum = WriteQuorum(
            primaries: 4, requirement: WriteQuorum.Requirement(w: 1, pw: 1),
            WriteQuorum.Succession(
                absent: place(3), absentFromOther: place(0),
                requirement: WriteQuorum.Requirement(w: 1, pw: 1)))
        quorum.add(fallback: 4, for: 3)
        #expect(quorum.apply(.stored(by: 0, isDurable: false)) == .none)
        #expect(quorum.apply(.stored(by: 4, isDurable: false)) == .none)
        #expect(quorum.apply(.stored(by: 3, isDurable: false)) == .acknowledge)
    }

    private func place(_ place: Int) -> PlaceSet {
        var places = PlaceSet()
        places.insert(place)
        return places
    }

    /// Every order of every outcome, against what follows from the numbers.
    private func explore(_ quorum: WriteQuorum, _ model: Model) {
        for place in model.open.sorted() {
            for isStored in [true, false] {
                var quorum = quorum
                var model = model
                let event: WriteQuorum.Event =
                    isStored ? .stored(by: place, isDurable: false) : .failed(place)
                let effect = quorum.apply(event)
                let expected = model.note(place, isStored: isStored)
                guard effect == expected else {
                    Issue.record("\(model): \(effect), not \(expected)")
                    return
                }
                explore(quorum, model)
            }
        }
    }

    /// Counts anew after every event.
    private struct Model {
        let sides: Sides
        var open: Set<Int>
        var stored: Set<Int> = []
        var isDecided = false

        init(_ sides: Sides) {
            self.sides = sides
            open = sides.places[0].union(sides.places[1])
        }

        mutating func note(_ place: Int, isStored: Bool) -> WriteQuorum.Effect {
            open.remove(place)
            if isStored { stored.insert(place) }
            guard !isDecided else { return .none }
            let now = missing(stored)
            if now.allSatisfy({ $0 <= 0 }) {
                isDecided = true
                return .acknowledge
            }
            if missing(stored.union(open)).allSatisfy({ $0 <= 0 }) { return .none }
            isDecided = true
            // What is missed by most is told.
            let worst = now[0] >= now[1] ? 0 : 1
            let required = sides.required[worst]
            return .reject(.init(stored: required - now[worst], required: required))
        }

        /// How many more each side needs, if these had the write.
        private func missing(_ stored: Set<Int>) -> [Int] {
            (0..<2).map { sides.required[$0] - stored.intersection(sides.places[$0]).count }
        }
    }
}
