internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords

/// The snapshots from which sessions of any node stream replies. Each may keep storage from being
/// reclaimed, so it is leased: its session renews it every second.
struct ReplySources: Sendable {
    private static let countMax = 1024
    private static let residentSizeMax = 64 << 20
    private static let leaseNs: UInt64 = 10_000_000_000
    private static let lifetimeNs: UInt64 = 3_600_000_000_000

    /// The command that a source was made for.
    struct Owner: Equatable {
        var link: LinkID?
        let number: UInt64
    }

    /// Equal ones belong to one version of a key, whose snapshots share their memory.
    private struct Footprint: Hashable {
        let key: ObjectKey
        let stamp: UInt64
        let size: Int
    }

    private struct Lease {
        let token: [UInt8]
        let source: ReplySource
        let footprint: Footprint
        let owner: Owner
        let createdNs: UInt64
        var renewedNs: UInt64
    }

    private var leases: [Lease] = []
    private var lastNumber: UInt64 = 0

    var isEmpty: Bool { leases.isEmpty }

    private var residentSize: Int {
        var seen: Set<Footprint> = []
        return leases.reduce(0) {
            $0 + (seen.insert($1.footprint).inserted ? $1.footprint.size : 0)
        }
    }

    /// Returns the source's token; nil if there is no room.
    mutating func add(_ source: ReplySource, of key: ObjectKey, for owner: Owner, _ now: Now)
        -> [UInt8]?
    {
        // A command may be evaluated several times, and only the last result is sent.
        leases.removeAll { $0.owner == owner }
        guard leases.count < Self.countMax,
            residentSize < Self.residentSizeMax
        else { return nil }
        lastNumber += 1
        // The clocks tell it from the tokens of an earlier process.
        var token: [UInt8] = []
        for field in [lastNumber, now.monotonicNs, now.wallMs] { token.appendLittleEndian(field) }
        leases.append(
            Lease(
                token: token, source: source,
                footprint: Footprint(
                    key: key, stamp: source.latestStamp, size: source.residentSize), owner: owner,
                createdNs: now.monotonicNs, renewedNs: now.monotonicNs))
        return token
    }

    /// Renews or releases a source, and returns it unless it has expired.
    mutating func serve(_ request: ReplySourceRequest, nowNs: UInt64) -> ReplySource? {
        guard let index = leases.firstIndex(where: { $0.token == request.token }) else {
            return nil
        }
        if case .release = request.action { return leases.remove(at: index).source }
        leases[index].renewedNs = nowNs
        return leases[index].source
    }

    mutating func tick(nowNs: UInt64) {
        leases.removeAll {
            nowNs > min($0.renewedNs + Self.leaseNs, $0.createdNs + Self.lifetimeNs)
        }
    }
}
