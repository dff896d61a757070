/// When the simulator has kept a node or a link from working normally. Excuses rely on this record.
struct Outages {
    enum Part: Equatable {
        /// Its process does not run, or has yet to rejoin after a start.
        case down(Int)
        /// It is paused or overloaded, its disk is slow or full, or its clock is wrong.
        case slow(Int)
        /// Frames from the first node to the second are lost, duplicated, reordered or late.
        case link(Int, Int)
        /// The process of a former member is killed without a drain.
        case retired(Int)

        var nodes: [Int] {
            switch self {
            case .down(let node), .slow(let node), .retired(let node): [node]
            case .link(let from, let to): [from, to]
            }
        }

        var isCrash: Bool {
            switch self {
            case .down, .retired: true
            case .slow, .link: false
            }
        }

        fileprivate var way: Network.Way {
            switch self {
            case .down(let node): Network.Way(from: node, to: 0)
            case .retired(let node): Network.Way(from: 0, to: node)
            case .slow(let node): Network.Way(from: node, to: node)
            case .link(let from, let to): Network.Way(from: from, to: to)
            }
        }
    }

    struct Period {
        let part: Part
        let startNs: UInt64
        /// Includes `aftermathNs`.
        var endNs: UInt64
        /// The same without `prolong`.
        var faultEndNs: UInt64
    }

    /// Peers probe a replica that they have skipped, and use it again, within this time.
    static let aftermathNs: UInt64 = 1_000_000_000

    /// Ascending by their start.
    private(set) var periods: [Period] = []
    /// The index of each part's latest period.
    private var latest = WayTable<Int?>(initial: nil)

    mutating func note(_ part: Part, atNs nowNs: UInt64, forNs durationNs: UInt64 = 0) {
        let endNs = nowNs + durationNs + Self.aftermathNs
        if let index = latest[part.way], periods[index].endNs >= nowNs {
            periods[index].endNs = max(periods[index].endNs, endNs)
            periods[index].faultEndNs = max(periods[index].faultEndNs, endNs)
        } else {
            latest[part.way] = periods.count
            periods.append(Period(part: part, startNs: nowNs, endNs: endNs, faultEndNs: endNs))
        }
    }

    /// The product's state can prolong an outage, by at most `nsMax` in all, but never begin one.
    mutating func prolong(_ part: Part, atNs nowNs: UInt64, nsMax: UInt64, if holds: () -> Bool) {
        guard let index = latest[part.way], periods[index].endNs >= nowNs, holds() else { return }
        let endNs = min(nowNs + Self.aftermathNs, periods[index].faultEndNs + nsMax)
        periods[index].endNs = max(periods[index].endNs, endNs)
    }

    /// What was out at some time in `timeNs`, of these nodes and the links between them.
    func parts(during timeNs: ClosedRange<UInt64>, among nodes: [Int]? = nil) -> [Part] {
        periods.filter { $0.startNs <= timeNs.upperBound && timeNs.lowerBound <= $0.endNs }
            .map(\.part).filter { $0.nodes.allSatisfy { nodes?.contains($0) ?? true } }
    }
}
