internal import MartletEssentials

/// What requests run under, in numbers: part of `KeyReport`.
public struct QuorumReport: Sendable {
    public var r: Int
    public var w: Int
    public var pr: Int
    public var pw: Int
    public var dw: Int

    public init(r: Int, w: Int, pr: Int, pw: Int, dw: Int) {
        self.r = r
        self.w = w
        self.pr = pr
        self.pw = pw
        self.dw = dw
    }

    /// What reads may miss by these numbers; nil when each sees every acknowledged write.
    ///
    /// - Parameter n: how many replicas the cluster has of a key.
    public func doubt(n: Int) -> String? {
        guard r + w <= n else { return nil }
        return "r + w is \(r + w), no more than the n = \(n) replicas: a read may miss writes that "
            + "were acknowledged"
    }

    var json: JSON {
        [
            "r": .integer(r), "w": .integer(w), "pr": .integer(pr), "pw": .integer(pw),
            "dw": .integer(dw),
        ]
    }
}
