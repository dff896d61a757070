internal import MartletCommands
internal import MartletPeerProtocol
public import MartletPlacement

/// How many replicas one request needs, and how long it waits for them.
///
/// `QUORUM` and `ALL` stay words until it is known among which replicas they are counted
/// (`bounded(by:)`): while n changes, some partitions have more than others, and one that is on its
/// way has two sets of them. Its sets differ by one replica, which is compared with all others
/// before it comes or goes: so a majority of each is enough, and no change costs a failure's worth.
public struct Consistency: Sendable, Equatable {
    /// A number, or a part of the replicas, as `Quorum.code` has it. Every request is moved a few
    /// times with five of them.
    private struct Count: Equatable {
        private static let majority = Quorum.quorum.code
        private static let all = Quorum.all.code

        var code: UInt8

        init(code: UInt8) { self.code = code }

        init(_ number: Int) { code = UInt8(clamping: min(number, Int(Int8.max))) }

        var quorum: Quorum { Quorum(code: code) ?? .all }

        func of(_ replicas: Int) -> Int {
            guard code > Int8.max else { return Int(code) }
            return code == Self.majority ? replicas / 2 + 1 : replicas
        }

        mutating func replace(by quorum: Quorum?) {
            switch quorum {
            case .number(let number): self = Count(number)
            case .one: code = 1
            case .quorum: code = Self.majority
            case .all: code = Self.all
            case .default, nil: break
            }
        }
    }

    private var counts: (r: Count, w: Count, pr: Count, pw: Count, dw: Count)
    /// Of how many replicas `r`, `w` and the others tell.
    private var n: UInt8 = 1
    public var timeoutMs: UInt32

    public init(r: Int, w: Int, pr: Int = 0, pw: Int = 0, dw: Int = 0, timeoutMs: UInt32) {
        counts = (Count(r), Count(w), Count(pr), Count(pw), Count(dw))
        self.timeoutMs = timeoutMs
    }

    /// Nobody makes a request live longer here than a client may.
    init(_ peer: PeerConsistency, n: Int) {
        counts = (
            Count(code: peer.r), Count(code: peer.w), Count(code: peer.pr), Count(code: peer.pw),
            Count(code: peer.dw)
        )
        self.n = UInt8(clamping: n)
        timeoutMs = min(peer.timeoutMs, UInt32(ConsistencyOverride.timeoutMsMax))
    }

    public var r: Int { counts.r.of(Int(n)) }
    public var w: Int { counts.w.of(Int(n)) }
    public var pr: Int { counts.pr.of(Int(n)) }
    public var pw: Int { counts.pw.of(Int(n)) }
    public var dw: Int { counts.dw.of(Int(n)) }

    /// As they were asked for.
    package var quorums: Quorums {
        var quorums = Quorums()
        (quorums.r, quorums.w) = (counts.r.quorum, counts.w.quorum)
        (quorums.pr, quorums.pw, quorums.dw) = (
            counts.pr.quorum, counts.pw.quorum, counts.dw.quorum
        )
        return quorums
    }

    /// Whether r and w are both parts of the replicas, and no numbers.
    package var followsReplicas: Bool { counts.r.code > Int8.max && counts.w.code > Int8.max }

    /// By what they come to.
    public static func == (left: Consistency, right: Consistency) -> Bool {
        (left.r, left.w, left.pr, left.pw, left.dw, left.timeoutMs)
            == (right.r, right.w, right.pr, right.pw, right.dw, right.timeoutMs)
    }

    /// Whether one read can serve requests under both.
    func readsLike(_ other: Consistency) -> Bool {
        counts.r == other.counts.r && counts.pr == other.counts.pr
    }

    /// What `quorums` say, where they say something.
    public func replaced(by quorums: Quorums) -> Consistency {
        var result = self
        result.counts.r.replace(by: quorums.r)
        result.counts.w.replace(by: quorums.w)
        result.counts.pr.replace(by: quorums.pr)
        result.counts.pw.replace(by: quorums.pw)
        result.counts.dw.replace(by: quorums.dw)
        return result
    }

    /// The same, telling its numbers for so many replicas.
    public func among(_ replicas: Int) -> Consistency {
        var result = self
        result.n = UInt8(clamping: replicas)
        return result
    }

    /// For keys that have more `replicas` than their n for now. Where reads meet writes among n,
    /// they do so meanwhile: r and w are at least majorities. And at least what they were, so that
    /// reads meet earlier writes, and writes the reads that follow an abort.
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

    /// As it travels with a forwarded request, with what is left of the time. Words travel only
    /// where they mean two numbers: builds that know none take them for `ALL`.
    func forPeer(_ replicas: ReplicaSet, timeoutMs: UInt32) -> PeerConsistency {
        let isSettled = replicas.otherPrimaries == replicas.primaries
        func code(_ count: Count) -> UInt8 {
            isSettled ? UInt8(clamping: count.of(replicas.primaries)) : count.code
        }
        return PeerConsistency(
            r: code(counts.r), w: code(counts.w), pr: code(counts.pr), pw: code(counts.pw),
            dw: code(counts.dw), timeoutMs: timeoutMs)
    }

    /// Numbers for a set of `replicas`, and no more than it can give: a cluster of one node has one
    /// replica of everything, and its quorum is one.
    package func bounded(by replicas: Int) -> Consistency {
        func number(_ count: Count) -> Int { min(count.of(replicas), replicas) }
        return Consistency(
            r: max(number(counts.r), min(1, replicas)), w: max(number(counts.w), min(1, replicas)),
            pr: number(counts.pr), pw: number(counts.pw), dw: number(counts.dw),
            timeoutMs: timeoutMs)
    }
}
