internal import MartletEssentials

/// A command that another node coordinates.
struct ForwardFlight: InFlight {
    /// A replica that was asked.
    struct Asked: Sendable {
        var node: NodeNumber
        var atNs: UInt64
        /// Whether somebody had come to the command too late before, be it this one.
        var isSecondTry = false
    }

    /// Part of the number that such a question has, above all places of a table: a refusal of the
    /// first try that comes twice is none of the second.
    static let secondTry: UInt64 = 1 << 31

    let arrival: Arrival
    /// Greater for one that came later.
    let order: UInt64
    /// Who was asked last and has not failed, and, where that one is late and another was asked,
    /// who was asked before.
    var last: Asked?
    var late: Asked?
    /// From when on nobody who was asked begins it any more.
    var endsNs: UInt64 = 0
    /// Nobody will tell what became of it.
    var isLost = false
    var refusedBy: [NodeNumber] = []
    /// Whether somebody came to it too late once.
    var wasLate = false
    /// Whether the deadline is planned; before, only the time at which the first one is late is.
    var hasDeadline = false

    init(arrival: Arrival, order: UInt64) {
        self.arrival = arrival
        self.order = order
    }

    /// Whether an answer under this number is about the latest question to `node`.
    func expects(_ id: UInt64, from node: NodeNumber) -> Bool {
        let asked = last?.node == node ? last : late
        return asked?.isSecondTry == (id & Self.secondTry != 0)
    }

    func isPending(_ node: NodeNumber) -> Bool { last?.node == node || late?.node == node }

    /// Takes `node` from those who may answer; returns when it was asked.
    mutating func remove(_ node: NodeNumber) -> UInt64? {
        if let asked = last, asked.node == node {
            last = late
            late = nil
            return asked.atNs
        }
        if let asked = late, asked.node == node {
            late = nil
            return asked.atNs
        }
        return nil
    }
}
