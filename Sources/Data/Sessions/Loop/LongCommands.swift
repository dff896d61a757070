internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// Commands on so many keys that a part of them is begun in each pass of the loop, and those that
/// work long on what they have read, in slices or on a worker: other clients do not wait for all of
/// one.
///
/// Confined to its loop.
final class LongCommands {
    /// Requests that one command begins in a pass, and all commands that go on together: some
    /// milliseconds' work.
    static let ofCommandMax = 256
    static let ofPassMax = 512
    /// Requests of one command under way at once: enough for a round trip of replicas, and a small
    /// part of what a shard takes on. So a command may have any number of keys.
    static let underWayMax = 4096

    private struct Waiting {
        let session: ClientSession
        let progress: PendingReplies.PlanProgress
    }

    /// A command that has what it needs and works through it.
    private struct Resting {
        let session: ClientSession
        let progress: PendingReplies.PlanProgress
        /// Nil if its client had gone.
        let command: UInt32?
    }

    /// A step for a worker, and what continues with its result.
    private struct Computation {
        let work: PlanWork
        let isWanted: () -> Bool
        let resume: () -> Void
    }

    private var waiting: [Waiting] = []
    /// In their order. Only the first goes on: each may take much memory meanwhile.
    private var resting = FIFO<Resting>()
    /// The one that has begun, and whether it needs no other turn.
    private var current: Resting?
    private var isCurrentOver = false
    /// One runs at a time, which bounds the memory and leaves workers for loads.
    private var computations = FIFO<Computation>()
    private var isComputing = false
    /// How many steps it has given to workers.
    private(set) var computedCount = 0

    func add(_ session: ClientSession, _ progress: PendingReplies.PlanProgress) {
        guard !progress.isWaiting else { return }
        progress.isWaiting = true
        waiting.append(Waiting(session: session, progress: progress))
    }

    /// Lets a command go on in another pass.
    func rest(
        _ session: ClientSession, _ progress: PendingReplies.PlanProgress, _ command: UInt32?
    ) {
        guard current?.progress !== progress else {
            return isCurrentOver = false
        }
        resting.append(Resting(session: session, progress: progress, command: command))
    }

    /// Has a worker run `work`, and calls `resume` in a later pass.
    ///
    /// - Parameter isWanted: if it returns false, the rest is skipped.
    func compute(
        _ work: PlanWork, on desk: ClientDesk, while isWanted: @escaping () -> Bool = { true },
        resume: @escaping () -> Void
    ) {
        computations.append(Computation(work: work, isWanted: isWanted, resume: resume))
        startWorker(desk)
    }

    private func startWorker(_ desk: ClientDesk) {
        while !isComputing, let next = computations.popFirst() {
            let work = next.work
            guard next.isWanted() else {
                desk.host.compute { work.discard() }
                continue
            }
            isComputing = true
            computedCount += 1
            let done = desk.resuming { [self, unowned desk] _ in
                if next.isWanted() {
                    next.resume()
                    desk.host.compute { work.releaseStep() }
                } else {
                    desk.host.compute { work.discard() }
                }
                isComputing = false
                startWorker(desk)
            }
            desk.host.compute {
                work.run()
                done(.ok)
            }
        }
    }

    /// Goes on with each; returns whether there was anything to do. Called once a pass.
    func goOn() -> Bool {
        let hasResumed = resume()
        return beginParts() || hasResumed
    }

    private func resume() -> Bool {
        if current == nil { current = resting.popFirst() }
        guard let next = current else { return false }
        isCurrentOver = true
        // Its client may have gone.
        if let command = next.command, next.session.pending.contains(command) {
            next.session.advance(next.progress, command, [])
        } else if next.session.orphanedPlans.contains(where: { $0 === next.progress }) {
            next.session.advanceOrphan(next.progress, [])
        }
        if isCurrentOver { current = nil }
        return true
    }

    /// Begins the next part of each, in turns.
    private func beginParts() -> Bool {
        guard !waiting.isEmpty else { return false }
        var due: [Waiting] = []
        swap(&due, &waiting)
        var left = Self.ofPassMax
        for (index, command) in due.enumerated() {
            guard left > 0 else {
                // First in the next pass.
                waiting.insert(contentsOf: due[index...], at: 0)
                break
            }
            command.progress.isWaiting = false
            left -= command.session.beginPart(
                of: command.progress, max: min(left, Self.ofCommandMax))
        }
        return left < Self.ofPassMax
    }
}

extension ClientSession {
    /// Lets a worker take the next step of a plan that is no transaction.
    @inline(never)
    func advanceOnWorker(
        _ progress: PendingReplies.PlanProgress, _ command: UInt32, _ replies: [Reply]
    ) {
        let plan = exchange(&progress.plan, with: MultiKeyPlan(replying: .null))
        let work = PlanWork(consume plan, replies: replies)
        compute(work, for: command) { [self] in
            let step: MultiKeyPlan.Step
            (progress.plan, step) = work.result()
            carryOut(step, of: progress, command)
        }
    }

    /// Calls `resume` once `work` has its result, unless the client has gone.
    func compute(_ work: PlanWork, for command: UInt32, resume: @escaping () -> Void) {
        desk.longCommands.compute(
            work, on: desk, while: { [self] in pending.contains(command) }, resume: resume)
    }

    /// Begins as many of the requests of a command's present stage as one pass may, in their order,
    /// and leaves the rest to later passes; returns how many.
    @discardableResult
    func beginPart(
        of progress: PendingReplies.PlanProgress, max: Int = LongCommands.ofCommandMax
    ) -> Int {
        // Nobody brings the replies to a client that has gone, but its command is carried out.
        let (isGone, nowNs) = (state.isGone, desk.loop.now.monotonicNs)
        var count = 0
        while count < max {
            let underWayMax = isGone ? Int.max : progress.inFlightMax(nowNs: nowNs)
            if let next = progress.beginNext(underWayMax: underWayMax) {
                submit(next.request, next.sequence)
                count += 1
            } else if !state.isGone || !beginUnheardStage(of: progress) {
                break
            }
        }
        let isPart = progress.hasUnbegun || state.isGone && count == max
        if isPart { desk.longCommands.add(self, progress) }
        return count
    }

    private func beginUnheardStage(of progress: PendingReplies.PlanProgress) -> Bool {
        guard progress.plan.writesBlindly,
            case .requests(let requests) = progress.plan.advance(replies: [])
        else { return false }
        progress.beginStage(requests, firstSequence: pending.takeSequences(requests.count))
        return true
    }
}
