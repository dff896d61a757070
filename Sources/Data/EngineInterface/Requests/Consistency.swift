internal import MartletCommands
package import MartletPeerProtocol
public import MartletPlacement

/// How many replicas one request needs, and how long it waits for them.
///
/// `QUORUM` and `ALL` stay symbolic until the replica set is known (`bounded(by:)`): while n
/// changes, partitions differ in their number of replicas, and a moving partition has two sets.
/// These differ by one replica, which is compared with all others before it joins or leaves. So a
/// majority of each set is enough, and a move does not reduce fault tolerance.
public struct Consistency: Sendable, Equatable {
    /// A number, `QUORUM` or `ALL`, encoded as `Quorum.code`. One byte, since every request is
    /// copied a few times with five of them.
    private struct Count: Equatable {
        private static let majority = Quorum.quorum.code
        private static let all = Quorum.all.code
        fileprivate static let each = Quorum.each.code

        var code: UInt8

        init(code: UInt8) { self.code = code }

        init(_ number: Int) { code = UInt8(clamping: min(number, Int(Int8.max))) }

        var quorum: Quorum { Quorum(code: code) ?? .all }

        func of(_ replicas: Int) -> Int {
            guard code > Int8.max else { return Int(code) }
            return code == Self.majority || code == Self.each ? replicas / 2 + 1 : replicas
        }

        mutating func replace(by quorum: Quorum?) {
            switch quorum {
            case .number(let number): self = Count(number)
            case .one: code = 1
            case .quorum: code = Self.majority
            case .all: code = Self.all
            case .each: code = Self.each
            case .default, nil: break
            }
        }
    }

    private var counts: (r: Count, w: Count, pr: Count, pw: Count, dw: Count)
    /// The number of replicas that `r`, `w` and the others are resolved for.
    private var n: UInt8 = 1
    /// See `Request.countsAsUse`.
    package var leavesUseUnchanged = false
    /// Whether the timeout was long before anything extended it.
    private var isLong = false
    /// The protocol's timers follow from this.
    public var timeoutMs: UInt32
    /// How much longer the request waits before it fails, to outlast a stall. It delays no timer.
    public var stallMs: UInt32 = 0

    public init(r: Int, w: Int, pr: Int = 0, pw: Int = 0, dw: Int = 0, timeoutMs: UInt32) {
        counts = (Count(r), Count(w), Count(pr), Count(pw), Count(dw))
        (self.timeoutMs, isLong) = (timeoutMs, timeoutMs > Self.shortTimeoutMsMax)
    }

    /// A peer's timeout has the same limit as a client's.
    package init(_ peer: PeerConsistency, n: Int) {
        counts = (
            Count(code: peer.r), Count(code: peer.w), Count(code: peer.pr), Count(code: peer.pw),
            Count(code: peer.dw)
        )
        self.n = UInt8(clamping: n)
        timeoutMs = min(peer.timeoutMs, UInt32(ConsistencyOverride.timeoutMsMax))
    }

    /// The time after which the request fails.
    @inline(__always) public var waitMs: UInt32 { timeoutMs + stallMs }

    /// For how long the request counts on a replica that has fallen silent. A long timeout stands
    /// in for the stall wait.
    @inline(__always) public var silenceMs: UInt32 {
        stallMs > 0 ? waitMs : isLong ? min(timeoutMs, Self.usualStallMs) : 0
    }

    /// Outlasts a stall of ten seconds, and the recovery from it.
    public static let usualStallMs: UInt32 = 15_000
    /// About the time in which a silent replica becomes unreachable.
    private static let shortTimeoutMsMax: UInt32 = 5000

    /// Replaces both the timeout and the stall wait.
    public mutating func setTimeout(ms: UInt32) {
        (timeoutMs, stallMs, isLong) = (ms, 0, ms > Self.shortTimeoutMsMax)
    }

    /// Makes `ms` the time that is left to wait. Any excess over `usual.timeoutMs` is stall wait,
    /// as far as `usual` has one.
    package mutating func setWait(ms: UInt32, like usual: Consistency) {
        stallMs = min(usual.stallMs, ms - min(ms, usual.timeoutMs))
        (timeoutMs, isLong) = (ms - stallMs, usual.isLong)
    }

    public var r: Int { counts.r.of(Int(n)) }
    public var w: Int { counts.w.of(Int(n)) }
    public var pr: Int { counts.pr.of(Int(n)) }
    public var pw: Int { counts.pw.of(Int(n)) }
    public var dw: Int { counts.dw.of(Int(n)) }

    /// Whether a write needs a majority in every region.
    @inline(__always) package var isEach: Bool { counts.w.code == Count.each }

    /// The quorums as requested, unresolved.
    package var quorums: Quorums {
        var quorums = Quorums()
        (quorums.r, quorums.w) = (counts.r.quorum, counts.w.quorum)
        (quorums.pr, quorums.pw, quorums.dw) = (
            counts.pr.quorum, counts.pw.quorum, counts.dw.quorum
        )
        return quorums
    }

    /// Whether r and w are both a majority.
    package var areMajorities: Bool { 2 * min(r, w) > Int(n) }
    /// Whether r and w are both symbolic.
    package var followsReplicas: Bool { counts.r.code > Int8.max && counts.w.code > Int8.max }

    /// Compares the resolved numbers.
    public static func == (left: Consistency, right: Consistency) -> Bool {
        (left.r, left.w, left.pr, left.pw, left.dw, left.waitMs)
            == (right.r, right.w, right.pr, right.pw, right.dw, right.waitMs)
    }

    /// Whether one read can serve requests under both.
    package func readsLike(_ other: Consistency) -> Bool {
        counts.r == other.counts.r && counts.pr == other.counts.pr
    }

    /// Overrides the counts that `quorums` sets.
    public func replaced(by quorums: Quorums) -> Consistency {
        var result = self
        result.counts.r.replace(by: quorums.r)
        result.counts.w.replace(by: quorums.w)
        result.counts.pr.replace(by: quorums.pr)
        result.counts.pw.replace(by: quorums.pw)
        result.counts.dw.replace(by: quorums.dw)
        return result
    }

    /// The same for a command whose round only takes locks.
    package var withoutReadQuorum: Consistency {
        var result = self
        (result.counts.r, result.counts.pr) = (Count(1), Count(0))
        return result
    }

    /// The same, resolved for this many replicas.
    public func among(_ replicas: Int) -> Consistency {
        var result = self
        result.n = UInt8(clamping: replicas)
        return result
    }

    /// For keys that temporarily have more `replicas` than their n. If read and write quorums
    /// overlap among n, they must still do so: r and w become at least majorities. They are also at
    /// least their former values, so that reads see earlier writes, also after an abort.
    func meeting(among replicas: Int, _ former: Consistency?) -> Consistency {
        guard replicas > n, r + w > n else { return self }
        func raised(_ own: Count, _ former: Count?) -> Count {
            let majority = Count(code: Quorum.quorum.code)
            return [majority, former ?? own].reduce(own) {
                $1.of(replicas) > $0.of(replicas) ? $1 : $0
            }
        }
        var result = self
        result.counts.r = raised(counts.r, former?.counts.r)
        result.counts.w = raised(counts.w, former?.counts.w)
        return result
    }

    /// For a global key, which has `n` replicas in each region. A number that is a majority of `n`,
    /// or part of quorums that overlap there, becomes at least a majority of all `replicas`.
    package func spanning(_ replicas: Int, eachRegionHaving n: Int) -> Consistency {
        func raised(_ count: Count, overlapping other: Count? = nil) -> Count {
            let number = count.of(n)
            let overlaps = other.map { $0.quorum != .all && number + $0.of(n) > n } ?? false
            guard number > 0, 2 * count.of(replicas) <= replicas, overlaps || 2 * number > n else {
                return count
            }
            return Count(code: Quorum.quorum.code)
        }
        var result = self
        result.counts = (
            raised(counts.r, overlapping: counts.w), raised(counts.w, overlapping: counts.r),
            raised(counts.pr, overlapping: counts.pw), raised(counts.pw, overlapping: counts.pr),
            raised(counts.dw)
        )
        return result
    }

    /// The same with `w=EACH`. A `w` above the majority of a region's `n` replicas becomes `pw`.
    package func inEachRegion(of n: Int) -> Consistency {
        var result = self
        result.counts.w = Count(code: Count.each)
        if counts.w.quorum == .all || counts.w.of(n) > max(n / 2 + 1, counts.pw.of(n)) {
            result.counts.pw = counts.w
        }
        return result
    }

    /// The form that is sent with a forwarded request. Symbolic counts are sent only if the replica
    /// sets may differ in size, since older builds take them for `ALL`.
    ///
    /// - Parameter primaries: their number; nil while the old and the new set differ in size.
    package func forPeer(primaries: Int?, spansRegions: Bool, timeoutMs: UInt32) -> PeerConsistency
    {
        func code(_ count: Count) -> UInt8 {
            guard !spansRegions else { return count.code }
            if let primaries { return UInt8(clamping: count.of(primaries)) }
            return count.code == Count.each ? Quorum.quorum.code : count.code
        }
        return PeerConsistency(
            r: code(counts.r), w: code(counts.w), pr: code(counts.pr), pw: code(counts.pw),
            dw: code(counts.dw), timeoutMs: timeoutMs)
    }

    /// Resolves the counts for a set of `replicas`, and caps them at its size: a single node has a
    /// quorum of one.
    package func bounded(by replicas: Int) -> Consistency {
        func number(_ count: Count) -> Int { min(count.of(replicas), replicas) }
        var result = Consistency(
            r: max(number(counts.r), min(1, replicas)), w: max(number(counts.w), min(1, replicas)),
            pr: number(counts.pr), pw: number(counts.pw), dw: number(counts.dw),
            timeoutMs: timeoutMs)
        (result.stallMs, result.isLong) = (stallMs, isLong)
        return result
    }
}
