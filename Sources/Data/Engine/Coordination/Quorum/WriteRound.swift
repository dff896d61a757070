internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// A local write on its way to the other replicas. It lives until each of them has responded or
/// has been given a hint.
struct WriteRound: InFlight {
    /// What a replica holds after merging an overwrite that did not supersede everything.
    struct Report: Sendable {
        let object: Object
        let record: [UInt8]
        let wasKnown: Bool

        init?(decoding record: [UInt8], wasKnown: Bool) {
            guard let object = try? Object(decoding: record) else { return nil }
            (self.object, self.record, self.wasKnown) = (object, record, wasKnown)
        }
    }

    /// A command that succeeds or fails with another's write.
    struct Attached: Sendable {
        let command: PendingCommand
        let reply: Reply
        /// Whether it shares that write's proposal with a write of its own.
        var writes = false
    }

    /// Who is answered when the write is decided.
    struct Recipients: Sendable {
        let origin: Request.Origin
        var reply: Reply
        let arrivedNs: UInt64
        var attached: [Attached] = []
        /// The entry that an overwrite pins, while commands may have to wait for its outcome.
        var handle: CacheHandle?

        var origins: [Request.Origin] { [origin] + attached.map(\.command.request.origin) }
    }

    /// What is needed to run the command again after a flush.
    struct Replay: Sendable {
        /// Values are kept beside their records up to this total: one of the largest.
        static let bytesMax = 16 << 20

        let operation: Operation
        let consistency: Consistency
        let beginByNs: UInt64
        let ticket: Ticket?

        /// - Parameter writeBytes: of the writes in flight.
        @inline(__always)
        init?(_ command: PendingCommand, beside writeBytes: Int) {
            if writeBytes + command.request.operation.payloadSize > Self.bytesMax { return nil }

            if case .probe = command.request.origin { return nil }
            if command.request.isRecovery { return nil }
            (operation, consistency) = (command.request.operation, command.request.consistency)
            (beginByNs, ticket) = (command.request.beginByNs, command.request.ticket)
        }
    }

    var quorum: WriteQuorum
    let replicas: ReplicaSet
    var recipients: Recipients
    let key: ObjectKey
    let record: [UInt8]
    let deadlineNs: UInt64
    /// See `Consistency`.
    var stallMs: UInt32 = 0
    var silenceMs: UInt32 = 0
    /// Whether replicas report what it does not supersede.
    var wantsReports = false
    /// That of its command.
    let sequence: UInt64
    var replay: Replay?
    /// Whether it is a `Proposal` that has not been chosen, and so is not stored here.
    var isProposed = false
    /// Whether a majority has stored it as an intent, under a ballot.
    var isChosen = false

    /// The round whose locks the replicas release as they merge it; 0 for none.
    var lockRound: UInt64 = 0
    /// Whether its acceptors have got notices in place of the write, since their intents are its
    /// quorum.
    var hasNotices = false
    /// See `ReplicaStore.snapshotForHint`.
    var whole: ObjectSnapshot?
    /// See `WriteNeeds` and `WriteOutlook`.
    var isPartial = false
    var fitsHint = true
    var usesReserve = false
    /// See `RemoteWrites.Wait`.
    var regionQuorum: RegionQuorum?
    /// Other primaries that have acknowledged it with nothing to report.
    var plainAcknowledgements = 0
    var reports: [Report] = []
    /// It has its quorum, but the reply depends on the reports.
    var isHeld = false
    /// Until when a held write waits for more responses; 0 if it does not.
    var heldUntilNs: UInt64 = 0
    /// Fallbacks that were asked to keep a hint. Their places follow those of the holders.
    var fallbacks: [(node: NodeNumber, target: NodeNumber)] = []
    /// Those of them that have counted towards the quorum.
    var countedFallbacks: UInt8 = 0

    var startedNs: UInt64 { recipients.arrivedNs }
    var isAnswered: Bool { quorum.isDecided && !isHeld }
    var commandCount: Int { 1 + recipients.attached.count }

    /// When it ends if its client has a reply by then: no other replica is worth the stall wait.
    var timeoutNs: UInt64 { deadlineNs - min(deadlineNs, UInt64(stallMs) * 1_000_000) }

    /// What `FailedWrites` must know if it fails; nil if that is nothing.
    var failureSubject: UInt64? {
        guard isPartial else { return nil }
        return FailedWrites.subject(
            key.position, quorum.requirement, inEachRegion: regionQuorum == .eachRegion)
    }

    /// Nil if it is no longer known.
    var command: PendingCommand? {
        guard let replay else { return nil }
        var request = Request(
            origin: recipients.origin, key: key, operation: replay.operation,
            consistency: replay.consistency)
        (request.beginByNs, request.ticket) = (replay.beginByNs, replay.ticket)
        return PendingCommand(request: request, arrivedNs: startedNs, sequence: sequence)
    }

    /// Where the quorum counts `node`.
    func place(of node: NodeNumber) -> Int? {
        replicas.holderPlace(of: node)
            ?? fallbacks.firstIndex { $0.node == node }.map { replicas.holders + $0 }
    }

    /// The node at `place`, and the holder that it is or keeps a hint for.
    func replica(at place: Int) -> (node: NodeNumber, target: NodeNumber) {
        place < replicas.holders
            ? (replicas.nodes[place], replicas.nodes[place]) : fallbacks[place - replicas.holders]
    }

    func awaits(_ node: NodeNumber) -> Bool { place(of: node).map(quorum.isPending) ?? false }

    func awaitedPrimaries(except node: NodeNumber) -> [NodeNumber] {
        replicas.nodes.prefix(replicas.primaries).filter { $0 != node && awaits($0) }
    }

    /// What the overwrite has yet to supersede, by the reports.
    ///
    /// A reported value may be a later write, unless it was acknowledged before the overwrite. Then
    /// a majority held it. `isUncertain` means that this depends on replicas yet to respond.
    func findings(by coordinator: NodeNumber) -> (
        rest: Overwrite.Rest, isUncertain: Bool, leavesValue: Bool
    ) {
        var (rest, isUncertain) = (Overwrite.Rest(), false)
        // With marks, the record can be a patch.
        guard let written = try? Object(headOfSent: record),
            let overwrite = Overwrite(leaving: written, by: coordinator)
        else { return (rest, false, false) }
        let majority = replicas.primaries / 2 + 1
        let rests = reports.map { overwrite.rest(in: $0.object, wasKnown: $0.wasKnown) }
        for one in rests {
            rest.others += one.others
            for mark in one.marks { rest.note(mark) }
            for dot in one.registers where !rest.registers.contains(dot) {
                let holders = rests.count { $0.registers.contains(dot) }
                // The coordinator did not hold it, nor did the replicas that have not reported it.
                let others = 1 + plainAcknowledgements + reports.count - holders
                guard others <= replicas.primaries - majority else { continue }
                rest.registers.append(dot)
                if holders < majority { isUncertain = true }
            }
        }
        if !isUncertain { rest.unseen = overwrite.dot }
        return (rest, isUncertain, overwrite.leavesValue)
    }
}

extension WriteRound {
    /// The round of a command's write, under the command's quorums.
    @inline(__always)
    init(
        _ record: [UInt8], for command: PendingCommand, _ recipients: Recipients,
        _ replicas: ReplicaSet,
        untilNs: UInt64, _ context: borrowing ShardContext
    ) {
        var succession = replicas.succession { command.request.writeRequirement(among: $0) }
        if injected(.countsOverUnion) { succession = nil }
        if injected(.writesToFormerOnly) { succession?.ignoreNewReplicas() }
        self.init(
            quorum: WriteQuorum(
                primaries: replicas.holders,
                requirement: command.request.writeRequirement(among: replicas.primaries), succession
            ),
            replicas: replicas, recipients: recipients, key: command.request.key, record: record,
            deadlineNs: context.atLeastATick(untilNs), sequence: command.sequence)
        regionQuorum = command.request.regionQuorum(in: replicas)
        let consistency = command.request.consistency
        (stallMs, silenceMs) = (consistency.stallMs, consistency.silenceMs)
    }

    /// Notes what the write asks of the nodes that store it.
    ///
    /// - Parameter size: the key's payload size before the write.
    @inline(__always)
    mutating func describe(
        _ needs: WriteNeeds, size: Int, _ request: Request, _ context: inout ShardContext
    ) {
        isPartial = needs.isPartial || needs.consumes
        fitsHint = WriteOutlook.fitsHint(needs, size: size, context)
        usesReserve =
            !context.fullPeers.isEmpty
            && WriteOutlook(request, needs, size: size, replicas, &context).usesReserve
    }

    /// Removes the attached reads that no write of their connection follows.
    mutating func takeRepeatableReads() -> [PendingCommand] {
        var (reads, rest, writers) = ([PendingCommand](), [Attached](), Set<ConnectionKey>())
        for one in recipients.attached.reversed() {
            let connection = ConnectionKey(one.command.request.origin, key)
            if one.command.request.operation.kind == .read, !writers.contains(connection) {
                reads.append(one.command)
            } else {
                rest.append(one)
                writers.insert(connection)
            }
        }
        recipients.attached = rest.reversed()
        return reads.reversed()
    }

    /// The connection and key of each of its commands.
    var connections: [ConnectionKey] {
        recipients.origins.map { ConnectionKey($0, key) }
    }
}

// MARK: Injected bugs

extension WriteQuorum.Succession {
    fileprivate mutating func ignoreNewReplicas() { absentFromOther = absent }
}
