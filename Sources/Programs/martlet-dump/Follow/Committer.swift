internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP

/// The applier has to continue from the cluster's checkpoint, or with a new snapshot.
struct Superseded: Error {}

/// The cluster has rejected a command of the source. All that precedes it is committed.
struct RejectedCommand: Error {
    let step: Batch.Step
    let reason: String
}

/// Commits one shard's batches exactly once.
struct Committer: Sendable {
    private static let pauseMsMax = 2000
    /// A node that was away learns of the follower within seconds. About 10 s with the pauses.
    private static let notFollowerRetriesMax = 10
    /// After so many failures a batch may be too large for the cluster's timeouts.
    private static let wholeRetriesMax = 3

    let target: Target
    let feed: Feed

    /// Repeats `work` for as long as the cluster fails for reasons that may pass.
    func persist<Result>(_ work: () async throws -> Result) async throws -> Result {
        var (pauseMs, refusals) = (20, 0)
        defer { feed.update { $0.clusterProblem = nil } }
        while true {
            do {
                return try await work()
            } catch let error as ClientError where error.mayPass || error.isNotFollower {
                refusals = error.isNotFollower ? refusals + 1 : 0
                guard refusals <= Self.notFollowerRetriesMax else { throw Follower.abandoned }
                feed.update { $0.clusterProblem = "\(error)" }
            }
            try await Task.sleep(for: .milliseconds(pauseMs))
            pauseMs = min(2 * pauseMs, Self.pauseMsMax)
        }
    }

    /// Returns the checkpoint after the batch. Waits wherever `verify` or `cutover` holds it.
    func commit(_ batch: Batch, after start: Checkpoint, generation: Int) async throws -> Checkpoint
    {
        var (rest, checkpoint) = (batch, start)
        while true {
            let count = rest.countOfSteps(upTo: try feed.spool.heldOffset(of: feed.number) ?? .max)
            guard count > 0 else {
                try await Task.sleep(for: .milliseconds(2))
                continue
            }
            checkpoint = try await send(Batch(rest.steps[..<count]), checkpoint, generation)
            guard count < rest.steps.count else { return checkpoint }
            rest = Batch(rest.steps[count...])
        }
    }

    private enum Attempt {
        case answered(hasRun: Bool, Checkpoint)
        case divided(Batch, Batch)
    }

    private func send(_ batch: Batch, _ from: Checkpoint, _ generation: Int) async throws
        -> Checkpoint
    {
        var next = Checkpoint()
        (next.generation, next.position) = (generation, batch.position)
        next.nonce = .random(in: 1 ... .max)
        switch try await attempt(batch, from, next) {
        case .divided(let first, let second):
            do {
                return try await send(second, send(first, from, generation), generation)
            } catch is Superseded {
                // The undivided batch may have committed after all.
                let current = try await persist { try await target.checkpoint(of: feed.number) }
                try await pass(batch.barrier, at: current)
                throw Superseded()
            }
        case .answered(let hasRun, let current):
            guard current == next else { throw Superseded() }
            // An earlier attempt has committed, and recovery may still be storing its writes.
            if !hasRun { try await pass(batch.barrier, at: next) }
        }
        if batch.position.phase == .stream {
            feed.update { $0.commands += batch.commandCount }
        }
        try publish(next)
        return next
    }

    private func pass(_ barrier: Batch, at checkpoint: Checkpoint) async throws {
        guard
            case .divided(let first, let second) = try await attempt(
                barrier, checkpoint, checkpoint)
        else { return }
        try await pass(first, at: checkpoint)
        try await pass(second, at: checkpoint)
    }

    private func attempt(_ batch: Batch, _ from: Checkpoint, _ to: Checkpoint) async throws
        -> Attempt
    {
        var failures = 0
        let arguments = batch.arguments
        return try await persist {
            let startNs = SystemClock.monotonicNs()
            defer {
                let ms = Int((SystemClock.monotonicNs() - startNs) / 1_000_000)
                feed.update { $0.goal.note(stepCount: batch.steps.count, ms: ms) }
            }
            do {
                let reply = try await target.apply(
                    arguments, shard: feed.number, from: from, to: to)
                return .answered(hasRun: reply.hasRun, reply.checkpoint)
            } catch let error as ClientError where !error.isNotFollower {
                try Task.checkCancellation()
                failures += 1
                let isRejected = !error.mayPass
                if isRejected || error.code == .timedOut || failures > Self.wholeRetriesMax,
                    let (first, second) = batch.halves(anywhere: isRejected)
                {
                    return .divided(first, second)
                }
                throw isRejected ? Self.rejection(of: batch.steps[0], error) : error
            }
        }
    }

    private static func rejection(of step: Batch.Step, _ error: ClientError) -> any Error {
        guard let name = step.words.first else { return error }
        let command = String(decoding: name, as: UTF8.self).uppercased()
        let reason = "the cluster rejected \(command) (\(error))"
        guard !step.isReplayed else { return RejectedCommand(step: step, reason: reason) }
        return Applier.stop(reason, key: step.keys.first, in: step.database)
    }

    /// Functions are not transactional, but these commands can be repeated.
    func changeFunctions(_ words: [[UInt8]]) async throws {
        do {
            try await persist { try await target.send("FUNCTION", words) }
        } catch let error as ClientError {
            let isDeletion = words.first.map { Keyword($0) } == "delete"
            guard !isDeletion || !error.message.contains("not found") else { return }
            throw Failure.failed(
                "stopped: the cluster rejected a function library (\(error)). Change or delete it "
                    + "on the source, and run 'follow' again with --resync")
        }
    }

    /// Reads the cluster's checkpoint.
    func loadCheckpoint() async throws -> Checkpoint {
        let checkpoint = try await persist { try await target.checkpoint(of: feed.number) }
        try publish(checkpoint)
        return checkpoint
    }

    func publish(_ checkpoint: Checkpoint) throws {
        try feed.spool.publish(checkpoint, of: feed.number)
        try feed.trim(to: checkpoint)
        feed.update { $0.applied = checkpoint }
    }
}
