internal import MartletObjects
internal import MartletRESP

/// A request of `GEOSEARCH`, `GEOSEARCHSTORE` or the `GEORADIUS` family.
///
/// It is parsed when the sorted set is at hand: Redis checks the key's type first, and looks up a
/// member at the moment that it reads the option.
struct GeoSearch {
    /// The raw values are sent to other nodes.
    enum Form: String, Sendable {
        case radius, radiusReadOnly, byMember, byMemberReadOnly, search, searchStore

        var firstOption: Int {
            switch self {
            case .radius, .radiusReadOnly: 6
            case .byMember, .byMemberReadOnly: 5
            case .search: 2
            case .searchStore: 3
            }
        }

        var isSearch: Bool { self == .search || self == .searchStore }
    }

    private struct Match {
        let rank: Int
        /// Of the member, which is copied only if it is in the result.
        let size: Int
        let meters: Double
    }

    private let arguments: ArgumentList
    private let form: Form
    private let set: SortedSetView?

    /// Both may stay nil if the key does not exist.
    private var center: GeoPoint?
    private var shape: GeoArea.Shape?
    private var unit = GeoUnit.meter
    private var given = (member: false, point: false, radius: false, box: false)
    private var with = (distance: false, hash: false, coordinates: false)
    private var isDescending: Bool?
    private var count: Int?
    private var takesAny = false
    private var stores: Bool
    private var storesDistance = false

    /// - Parameter set: nil if the key does not exist.
    init(_ arguments: ArgumentList, _ form: Form, in set: SortedSetView?) throws(CommandFailure) {
        self.arguments = arguments
        self.form = form
        self.set = set
        stores = form == .searchStore
        switch form {
        case .radius, .radiusReadOnly:
            center = try GeoPoint(arguments, at: 2)
            try readRadius(at: 4)
        case .byMember, .byMemberReadOnly:
            try readMember(at: 2)
            if set != nil { try readRadius(at: 3) }
        case .search, .searchStore: break
        }
        var index = form.firstOption
        while index < arguments.argumentCount { index += 1 + (try readOption(at: index)) }
        try checkOptions()
    }

    /// The index of the key after the last of `options` in a `GEORADIUS` or `GEORADIUSBYMEMBER`
    /// that begins at `start`. It skips the values of options as `readOption` does.
    static func destination(
        after options: [Keyword], _ form: Form, in arguments: any RequestArguments,
        at start: Int = 0
    ) -> Int? {
        var found: Int?
        var index = start + form.firstOption
        while index + 1 < arguments.argumentCount {
            let option = arguments.keyword(index)
            if options.contains(option) { found = index + 1 }
            index += option == "store" || option == "storedist" || option == "count" ? 2 : 1
        }
        return found
    }

    // MARK: Parsing

    /// Returns the number of the option's values.
    private mutating func readOption(at index: Int) throws(CommandFailure) -> Int {
        let option = arguments.keyword(index)
        let rest = arguments.argumentCount - index - 1
        switch option {
        case "withdist": with.distance = true
        case "withhash": with.hash = true
        case "withcoord": with.coordinates = true
        case "any": takesAny = true
        case "asc": isDescending = false
        case "desc": isDescending = true
        case "count" where rest >= 1:
            let count = try arguments.requiredInteger(index + 1)
            guard count > 0 else { throw CommandFailure("ERR COUNT must be > 0") }
            self.count = Int(count)
            return 1
        case "storedist" where form == .searchStore: storesDistance = true
        case "store", "storedist":
            guard rest >= 1, form == .radius || form == .byMember else { throw .syntax }
            stores = true
            storesDistance = option == "storedist"
            return 1
        default:
            guard form.isSearch else { throw .syntax }
            return try readArea(option, valuesAt: index + 1, rest: rest)
        }
        return 0
    }

    private mutating func readArea(_ option: Keyword, valuesAt index: Int, rest: Int)
        throws(CommandFailure) -> Int
    {
        switch option {
        case "frommember" where rest >= 1 && !given.point:
            try readMember(at: index)
            given.member = true
            return 1
        case "fromlonlat" where rest >= 2 && !given.member:
            center = try GeoPoint(arguments, at: index)
            given.point = true
            return 2
        case "byradius" where rest >= 2 && !given.box:
            try readRadius(at: index)
            given.radius = true
            return 2
        case "bybox" where rest >= 3 && !given.radius:
            try readBox(at: index)
            given.box = true
            return 3
        default: throw .syntax
        }
    }

    private mutating func readMember(at index: Int) throws(CommandFailure) {
        guard let set else { return }
        guard let score = set.score(of: arguments.argument(index)) else {
            throw CommandFailure("ERR could not decode requested zset member")
        }
        center = GeoPoint(score: score)
    }

    private func length(_ name: String, at index: Int) throws(CommandFailure) -> Double {
        try arguments.requiredDouble(index, or: CommandFailure("ERR need numeric \(name)"))
    }

    private mutating func readRadius(at index: Int) throws(CommandFailure) {
        let radius = try length("radius", at: index)
        guard radius >= 0 else { throw CommandFailure("ERR radius cannot be negative") }
        unit = try GeoUnit(arguments.argument(index + 1))
        shape = .circle(radius: radius * unit.meters)
    }

    private mutating func readBox(at index: Int) throws(CommandFailure) {
        let (width, height) = (try length("width", at: index), try length("height", at: index + 1))
        guard width >= 0, height >= 0 else {
            throw CommandFailure("ERR height or width cannot be negative")
        }
        unit = try GeoUnit(arguments.argument(index + 2))
        shape = .box(width: width * unit.meters, height: height * unit.meters)
    }

    private func checkOptions() throws(CommandFailure) {
        if stores, hasDetails {
            let subject = form == .searchStore ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS"
            throw CommandFailure(
                "ERR \(subject) is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
        }
        func missing(_ options: String) -> CommandFailure {
            let name = String(decoding: arguments.argument(0), as: UTF8.self)
            return CommandFailure("ERR exactly one of \(options) can be specified for \(name)")
        }
        if form.isSearch, !given.member, !given.point { throw missing("FROMMEMBER or FROMLONLAT") }
        if form.isSearch, !given.radius, !given.box { throw missing("BYRADIUS and BYBOX") }
        if takesAny, count == nil {
            throw CommandFailure("ERR the ANY argument requires COUNT argument")
        }
    }

    // MARK: Searching

    private var hasDetails: Bool { with.distance || with.hash || with.coordinates }

    /// An estimate of how many members it visits.
    var candidateCount: Int {
        guard let set, let center, let shape else { return 0 }
        let inArea = GeoArea(center: center, shape: shape).scoreRanges.reduce(0) {
            $0 + set.count(belowScore: $1.upperBound, orEqual: false)
                - set.count(belowScore: $1.lowerBound, orEqual: false)
        }
        return min(inArea, takesAny ? count ?? .max : .max)
    }

    /// The client's reply, or the members and scores to be stored.
    func reply(within budget: consuming ReplyBudget) throws(CommandFailure) -> Reply {
        var matches = findMatches(countMax: takesAny ? count ?? .max : .max)
        // A count without ANY asks for the nearest.
        if isDescending == true {
            matches.sort { $0.meters > $1.meters }
        } else if isDescending == false || count != nil && !takesAny {
            matches.sort { $0.meters < $1.meters }
        }
        let kept = matches.prefix(count ?? .max)
        let set = set ?? .empty
        guard stores else {
            let width =
                [hasDetails, with.distance, with.hash].count { $0 } + (with.coordinates ? 4 : 1)
            try budget.spend(bytes: kept.reduce(0) { $0 + $1.size }, values: width * kept.count)
            return .array(kept.map { item(set.member(at: $0.rank), meters: $0.meters) })
        }
        let members = kept.map { match in
            var entry = set.member(at: match.rank)
            if storesDistance { entry.score = match.meters / unit.meters }
            return entry
        }
        return Reply(members, withScores: true)
    }

    private func findMatches(countMax: Int) -> [Match] {
        guard let set, let center, let shape else { return [] }
        let area = GeoArea(center: center, shape: shape)
        let windowSize = 256
        var matches: [Match] = []
        for scores in area.scoreRanges {
            let start = set.count(belowScore: scores.lowerBound, orEqual: false)
            let end = set.count(belowScore: scores.upperBound, orEqual: false)
            for first in stride(from: start, to: end, by: windowSize) {
                let ranks = first..<min(first + windowSize, end)
                for (rank, entry) in zip(ranks, set.scores(in: ranks)) {
                    let point = GeoPoint(score: entry.score)
                    guard let meters = area.distance(to: point) else { continue }
                    matches.append(Match(rank: rank, size: entry.size, meters: meters))
                    if matches.count == countMax { return matches }
                }
            }
        }
        return matches
    }

    private func item(_ entry: ScoredMember, meters: Double) -> Reply {
        var parts = [Reply.bulk(entry.member)]
        if with.distance { parts.append(unit.reply(meters: meters)) }
        // The score is within the area's ranges, so it fits.
        if with.hash { parts.append(.integer(Int64(entry.score))) }
        if with.coordinates { parts.append(GeoPoint(score: entry.score).reply) }
        return hasDetails ? .array(parts) : parts[0]
    }
}
