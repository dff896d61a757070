public import MartletCommands
public import MartletEngineInterface
public import MartletEssentials
public import MartletMembership
public import MartletRESP
public import MartletRecords

/// What a host tells the sessions of its loop.
extension ClientDesk {
    /// Begins to recover the previous process's transactions, which may hold clients back.
    public func open() { _ = janitor }

    public func accept(_ stream: any ClientStream, onSentinelPort: Bool = false) -> ClientSession {
        let session = sessions.add(stream, desk: self)
        session.options.isOnSentinelPort = onSentinelPort
        session.updateScreening()
        return session
    }

    public var allSessions: [ClientSession] { sessions.all }

    /// Whether a transaction of this loop has yet to be finished, recovered or forgotten.
    public var hasTransactions: Bool {
        !janitor.isIdle || !scheduler.isIdle || sessions.lingering.contains(where: \.hasOrphans)
    }

    /// A leaving node stays a member until its commands have ended, since nobody answers it
    /// afterwards.
    public func holdingBack(_ progress: MoveProgress) -> MoveProgress {
        var progress = progress
        if isDeparting, !scheduler.isIdle || sessions.all.contains(where: { !$0.pending.isEmpty }) {
            progress.settledEpoch = 0
        }
        return progress
    }

    public func closeAll() { sessions.closeAll() }

    /// Runs a command on a key for the node itself.
    public func run(
        _ operation: Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void
    ) {
        guard let done = admit([operation], done, refusal: Self.paused) else { return }
        ownRequests.start(operation, on: key, consistency, self, done: done)
    }

    /// The same for several, under their keys' quorums.
    public func run(
        _ commands: [(key: ObjectKey, operation: Operation)], done: @escaping ([Reply]) -> Void
    ) {
        let refusal = commands.map { _ in Self.paused }
        guard let done = admit(commands.map(\.operation), done, refusal: refusal) else { return }
        batches.send(
            commands.map { .init(key: $0.key, operation: $0.operation) }, for: .init(), done: done)
    }

    private static let paused = Reply.error("TRYAGAIN", .notDone, "CLIENT PAUSE holds all writes")

    /// Refuses the node's own writes during `CLIENT PAUSE`, and otherwise counts them for the next
    /// one. Returns what to call with the result, or nil after a refusal.
    private func admit<Result>(
        _ operations: [Operation], _ done: @escaping (Result) -> Void, refusal: Result
    ) -> ((Result) -> Void)? {
        guard operations.contains(where: { $0.kind != .read }) else { return done }
        guard !pause.isRequested else {
            done(refusal)
            return nil
        }
        pause.ownWriteCount += 1
        return { [pause] in
            pause.ownWriteCount -= 1
            done($0)
        }
    }

    // MARK: Effects of the data plane

    /// Delivers a reply to whoever has made the request.
    public func complete(_ number: UInt64, _ reply: Reply) {
        let request = RequestNumber(rawValue: number)
        guard !request.isBatched else { return batches.complete(request.sequence, reply) }
        guard request.session != RequestNumber.ownSession else {
            return ownRequests.complete(request, reply)
        }
        sessions.session(of: request)?.complete(request.sequence, reply)
    }

    public func notify(_ notice: WaitNotice) {
        sessions.session(of: RequestNumber(rawValue: notice.waiter))?.blocked?.receive(notice)
    }

    /// The request's session starts no more commands until it has its replies.
    public func holdBack(_ number: UInt64) { sessions.holdBack(number) }

    /// The disk has caught up: see `ClientHost.letsClientGoOn`.
    public func resumeHeld() { sessions.resumeHeld() }

    /// The shard holds locks of a transaction whose driver may have failed.
    public func recover(_ id: TransactionID) { janitor.recover(id) }

    /// A request was sent to another shard, where `count` are queued.
    public func noteBacklog(_ count: Int, at shard: Int) { turns.note(waiting: count, at: shard) }

    // MARK: Time

    /// Call at each tick of the data plane.
    public func ticked() {
        calls.ticked(nowNs: loop.now.monotonicNs)
        janitor.ticked()
    }

    /// Starts the transactions that have arrived. `endPass` does so too, but too late for this
    /// pass's batch and messages.
    public func startTransactions() { scheduler.startReady() }

    /// Writes the replies of a pass and resumes waiting commands. Returns whether another pass is
    /// needed.
    ///
    /// - Parameter backlog: how many requests are queued for a shard.
    public func endPass(backlog: (_ shard: Int) -> Int) -> Bool {
        turns.endPass(backlog)
        let mayContinue = turns.shardBehind == nil
        sessions.flush(mayContinue ? turns : nil)
        let hasContinued = mayContinue && longCommands.goOn()
        let (hasSent, hasDrivers) = (batches.endPass(), scheduler.endPass())
        return hasContinued || hasSent || hasDrivers || sessions.hasOutput
            || mayContinue && sessions.hasMore
    }
}
