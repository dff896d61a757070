internal import MartletEssentials
internal import MartletRecords

/// The commands of one connection on one key that other nodes coordinate, in their order.
///
/// They take effect in that order, whoever coordinates them. So all that are handed over at a time
/// went to one node, in one pass of the loop, hence in frames that follow each other: that node
/// carries them out as they come. What comes later waits until all of these have ended; then all
/// that waits goes together. A pipeline on one key takes a round of messages for each lot and not
/// for each command, and a client that waits for each answer never waits here.
///
/// A command that was refused has not run, so another node may have it, but not before it is known
/// what became of those that went with it: see `ForwardCoordinator`.
struct ForwardLane: Sendable {
    /// Handed over and not ended.
    var sent = InlineFirst<UInt64>()
    /// Of those handed over together with them, what was refused or called back, in its order.
    var refused: [UInt64] = []
    /// To be handed over when all those have ended.
    var waiting: [UInt64] = []
    /// The pass of the loop in which `sent` were handed over.
    var pass: UInt64
    /// Whether one of them has failed: then nothing joins them.
    var isClosed = false
    /// The last of those that have run, or may have, by its flight's `order`: what came before it
    /// has run as well, or does not begin any more.
    var passedOrder: UInt64 = 0
    /// Who ended a command last: what follows goes there, too, if it can. That one knows best what
    /// was there before.
    var node: NodeNumber?

    /// Brings what was refused back into line, if nothing is under way any more.
    ///
    /// - Returns: whether something is to be handed over.
    mutating func rewind() -> Bool {
        guard sent.isEmpty else { return false }
        waiting = refused + waiting
        refused = []
        isClosed = false
        return !waiting.isEmpty
    }
}

/// All lanes of a shard. Free of them is what was never forwarded.
struct ForwardLanes: Sendable {
    struct Name: Hashable, Sendable {
        let source: Request.Origin.Source
        let key: ObjectKey

        init(_ request: Request) { self.init(request.origin, request.key) }

        init(_ origin: Request.Origin, _ key: ObjectKey) {
            source = origin.source
            self.key = key
        }
    }

    /// What is to be done with a command that has come.
    enum Decision { case handOver, join, wait }

    /// What is to be done when one has ended.
    enum Departure: Equatable {
        case nothing
        /// Something waits to be handed over.
        case dispatch
        /// The command is now the first of those handed over.
        case first(UInt64)
    }

    /// Commands handed over together at most: some hundred kilobytes of small ones.
    static let lotMax = 256

    /// Looked up by name and never iterated.
    private var lanes: [Name: ForwardLane] = [:]

    var isEmpty: Bool { lanes.isEmpty }

    subscript(name: Name) -> ForwardLane? { lanes[name] }

    @discardableResult
    mutating func update<Result>(
        _ name: Name, _ body: (inout ForwardLane) -> Result
    ) -> Result? {
        Self.update(&lanes[name], body)
    }

    private static func update<Result>(
        _ lane: inout ForwardLane?, _ body: (inout ForwardLane) -> Result
    ) -> Result? {
        let result = lane?.update(body)
        if lane?.isEmpty ?? false { lane = nil }
        return result
    }

    /// A command has come; it counts as handed over at once unless it has to wait.
    mutating func enter(_ id: UInt64, _ name: Name, pass: UInt64) -> Decision {
        Self.enter(id, &lanes[name], pass: pass)
    }

    private static func enter(
        _ id: UInt64, _ lane: inout ForwardLane?, pass: UInt64
    ) -> Decision {
        guard let isOpen = lane?.isOpen(in: pass) else {
            var first = ForwardLane(pass: pass)
            first.sent.append(id)
            lane = first
            return .handOver
        }
        guard isOpen else {
            lane?.waiting.append(id)
            return .wait
        }
        lane?.sent.append(id)
        return .join
    }

    /// Stands among a lane's `sent` for writes that this node coordinates. No flight has this ID.
    private static let ownWrites: UInt64 = 0

    /// Opens a lane in which commands wait until `unblock`; false if there is a lane already.
    mutating func block(_ name: Name) -> Bool {
        guard lanes[name] == nil else { return false }
        var lane = ForwardLane(pass: 0, isClosed: true)
        lane.sent.append(Self.ownWrites)
        lanes[name] = lane
        return true
    }

    mutating func unblock(_ name: Name) -> Departure {
        leave(Self.ownWrites, name, nil, passing: 0)
    }

    /// The command that came last does not join the others.
    mutating func wait(_ id: UInt64, _ name: Name) {
        update(name) { lane in
            lane.sent.removeAll { $0 == id }
            lane.waiting.append(id)
        }
    }

    /// What was refused in a lane; nil where nothing was.
    func refused(_ name: Name) -> [UInt64]? {
        guard let refused = self[name]?.refused, !refused.isEmpty else { return nil }
        return refused
    }

    /// A command has ended, wherever it stood.
    ///
    /// - Parameter order: the flight's, if it has run or may have; 0 if not.
    mutating func leave(
        _ id: UInt64, _ name: Name, _ node: NodeNumber?, passing order: UInt64
    ) -> Departure {
        Self.leave(id, &lanes[name], node, order)
    }

    private static func leave(
        _ id: UInt64, _ lane: inout ForwardLane?, _ node: NodeNumber?, _ order: UInt64
    ) -> Departure {
        let departure = lane?.leave(id, node, order) ?? .nothing
        if lane?.sent.isEmpty ?? false, departure != .dispatch { lane = nil }
        return departure
    }

    /// Takes everything that waits away, and the lane with it.
    mutating func takeAll(_ name: Name) -> [UInt64] {
        lanes.removeValue(forKey: name)?.waiting ?? []
    }
}

extension ForwardLane {
    fileprivate var isEmpty: Bool { sent.isEmpty && refused.isEmpty && waiting.isEmpty }

    /// A method, because optional chaining reaches a lane where it lies.
    fileprivate mutating func update<Result>(_ body: (inout Self) -> Result) -> Result {
        body(&self)
    }

    /// Whether a command of this pass joins those that were handed over.
    fileprivate func isOpen(in pass: UInt64) -> Bool {
        self.pass == pass && !isClosed && waiting.isEmpty && refused.isEmpty
            && sent.count < ForwardLanes.lotMax
    }

    /// A command has ended. The lane is over when none is handed over and none to be.
    fileprivate mutating func leave(
        _ id: UInt64, _ node: NodeNumber?, _ order: UInt64
    ) -> ForwardLanes.Departure {
        if sent.count == 1, sent.first == id, waiting.isEmpty, refused.isEmpty {
            sent.removeAll()
            return .nothing
        }
        if let node { self.node = node }
        passedOrder = max(passedOrder, order)
        let wasFirst = sent.first == id
        sent.removeAll { $0 == id }
        refused.removeAll { $0 == id }
        waiting.removeAll { $0 == id }
        if rewind() { return .dispatch }
        guard wasFirst, let first = sent.first else { return .nothing }
        return .first(first)
    }
}
