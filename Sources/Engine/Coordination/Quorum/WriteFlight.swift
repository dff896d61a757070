internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// A write that was made here and has to reach other replicas. It lives until each of them has
/// answered or was given up, so that nothing which is missed goes without a hint.
struct WriteFlight: InFlight {
    /// A fallback that was asked to keep a hint for `target`.
    struct StandIn: Sendable {
        let node: NodeNumber
        let target: NodeNumber
    }

    /// What a replica holds that has merged the write.
    struct Report: Sendable {
        let object: Object
        let record: [UInt8]
        let wasKnown: Bool
    }

    /// A read that is answered with the write.
    struct Follower: Sendable {
        let arrival: Arrival
        let reply: Reply
    }

    var quorum: WriteQuorum
    /// As it was made: answers are counted by the places in it.
    let replicas: ReplicaSet
    let origin: Request.Origin
    /// What the client is answered when enough replicas have the write.
    let reply: Reply
    let key: ObjectKey
    /// The object as it was sent, shared with the messages.
    let record: [UInt8]
    let startedNs: UInt64
    let deadlineNs: UInt64
    /// Whether replicas tell what they hold beside it: a plain overwrite, which must cover that.
    let wantsUncovered: Bool
    /// Greater for one that was made later.
    let order: UInt64
    /// What has made it, for when that is to begin anew.
    let command: Command?
    /// The entry of the key's object, pinned until the client has its answer, if others have to wait
    /// for what becomes of an overwrite; nil if not.
    var handle: CacheHandle?
    /// Primaries, this one aside, that have it and nothing beside.
    var plainAnswers = 0
    /// What the others hold; all of it came before the client was answered.
    var reports: [Report] = []
    /// Enough replicas have it, but the client waits for what comes of the reports.
    var isHeld = false
    /// Reads that are answered with it.
    var followers: [Follower] = []
    /// Until when more answers are waited for, if they are; 0 if not.
    var evidenceNs: UInt64 = 0
    /// In the order of their places, which follow those of the holders. None while all are up.
    var standIns: [StandIn] = []

    /// What is needed to answer the client: the rest is not copied for it.
    struct Standing {
        let origin: Request.Origin
        let reply: Reply
        let startedNs: UInt64
        let handle: CacheHandle?
        let followers: [Follower]
        /// Every replica has answered, or was given up.
        let isSettled: Bool
    }

    var standing: Standing {
        Standing(
            origin: origin, reply: reply, startedNs: startedNs, handle: handle,
            followers: followers, isSettled: quorum.isSettled)
    }

    /// Whether the client has its answer.
    var isAnswered: Bool { quorum.isDecided && !isHeld }

    /// Where the write's quorum counts `node`.
    func place(of node: NodeNumber) -> Int? {
        if let place = replicas.holderPlace(of: node) { return place }
        guard let index = standIns.firstIndex(where: { $0.node == node }) else { return nil }
        return replicas.holders + index
    }

    func node(at place: Int) -> NodeNumber {
        place < replicas.holders
            ? replicas.nodes[place] : standIns[place - replicas.holders].node
    }

    /// The holder that the replica at `place` is, or stands in for.
    func target(at place: Int) -> NodeNumber {
        place < replicas.holders
            ? replicas.nodes[place] : standIns[place - replicas.holders].target
    }
}

extension WriteFlight {
    /// What it takes to carry the command out once more.
    struct Command: Sendable {
        /// How much of all values under way is held a second time, beside their records: the
        /// largest value, or many of the usual size.
        static let bytesMax = 16 << 20

        let operation: Operation
        let consistency: Consistency
        let beginByNs: UInt64

        /// - Parameter writeBytes: of the writes under way.
        init?(_ request: Request, beside writeBytes: Int) {
            guard writeBytes + request.operation.payloadSize <= Self.bytesMax else { return nil }
            if case .transaction = request.origin { return nil }
            operation = request.operation
            consistency = request.consistency
            beginByNs = request.beginByNs
        }
    }

    /// The command that has made the write, as it came; nil if that is not known any more.
    var arrival: Arrival? {
        guard let command else { return nil }
        var request = Request(
            origin: origin, key: key, operation: command.operation,
            consistency: command.consistency)
        request.beginByNs = command.beginByNs
        return Arrival(request: request, atNs: startedNs)
    }
}

/// What an overwrite has yet to remove.
struct Covering: Sendable {
    let flight: WriteFlight
    let rest: Overwrite.Rest
    /// Whether the overwrite is no deletion.
    let leavesValue: Bool
}

extension WriteFlight {
    /// From then on its client may have gone on without it, and what replicas hold beside it may be
    /// what came after: this node may have stood still before it sent the write.
    var coversUntilNs: UInt64 { min(deadlineNs, command?.beginByNs ?? deadlineNs) }

    /// What the replicas' reports come to.
    ///
    /// A register that some replica holds need not have been acknowledged before the overwrite, and
    /// may be later. What is acknowledged is held by a majority; and who has not reported it did
    /// not hold it when the overwrite came.
    ///
    /// - Parameter coordinator: this node.
    func findings(
        by coordinator: NodeNumber
    ) -> (rest: Overwrite.Rest, isOpen: Bool, leavesValue: Bool) {
        var rest = Overwrite.Rest()
        var isOpen = false
        guard let written = try? Object(decoding: record),
            let overwrite = Overwrite(leaving: written, by: coordinator)
        else { return (rest, false, false) }
        let majority = replicas.primaries / 2 + 1
        let rests = reports.map { overwrite.rest(in: $0.object, wasKnown: $0.wasKnown) }
        for one in rests {
            rest.others += one.others
            for mark in one.marks { rest.note(mark) }
            for dot in one.registers where !rest.registers.contains(dot) {
                let holders = rests.count { $0.registers.contains(dot) }
                // The coordinator did not hold it, nor did those who have not reported it.
                let others = 1 + plainAnswers + reports.count - holders
                guard others <= replicas.primaries - majority else { continue }
                rest.registers.append(dot)
                if holders < majority { isOpen = true }
            }
        }
        return (rest, isOpen, overwrite.leavesValue)
    }
}

extension WriteQuorum.Shortfall {
    /// What there are too few of, in words.
    var noun: String { kind == .primaries ? "primaries" : "replicas" }
}
