internal import MartletFollowing
internal import MartletPlatform
internal import Synchronization

/// The follower's `SpoolState`, which its threads share. Every change is durable when it returns.
final class SharedState: Sendable {
    let spool: Spool
    private let state: Mutex<SpoolState>

    init(_ state: SpoolState, in spool: Spool) {
        self.spool = spool
        self.state = Mutex(state)
    }

    var current: SpoolState { state.withLock { $0 } }

    func update(_ change: (inout SpoolState) -> Void) throws {
        try state.withLock { state in
            var next = state
            change(&next)
            if next != state { try spool.save(next) }
            state = next
        }
    }

    func update(shard number: Int, _ change: (inout SpoolState.Shard) -> Void) throws {
        try update { state in
            if let index = state.shards.firstIndex(where: { $0.number == number }) {
                change(&state.shards[index])
            }
        }
    }
}

/// What connects one shard's `Receiver`, which fills the spool, with its `Applier`; or its
/// `Listener` with its `Scanner`.
final class Feed: Sendable {
    struct Status {
        /// The generation of the files.
        var generation = 0
        /// The offset up to which the stream is durable; nil until the snapshot is.
        var received: Int?
        /// The first offsets of the segments, ascending.
        var segments: [Int] = []
        var spoolSize = 0
        /// Whether the receiver has committed all that it has written, and found the spool full.
        var isWaitingForSpace = false
        var goal = BatchGoal()
        var isReceiving = true
        var isStopped = false
        /// Whether the applier has met a command that only a full sync gets past.
        var needsSnapshot = false
        /// Why the receiver has given up.
        var failure: (any Error)?

        // The rest is only shown.
        var applied = Checkpoint()
        var (keys, commands, messages, excluded) = (0, 0, 0, 0)
        var reportedCommands: Set<String> = []
        var snapshotPercent = 0
        /// When the commands that are being applied arrived.
        var arrivalMs: UInt64 = 0
        var sourceProblem: String?
        var clusterProblem: String?
        /// Nil unless the shard is followed by a `Scanner`.
        var scan: Scanner.Status?
    }

    /// The most that the receiver writes at once, with room for framing.
    static let chunkSizeMax = 1 << 20

    let number: Int
    let state: SharedState
    /// The shard's share of `--spool-max`.
    let sizeMax: Int
    private let shared = Mutex(Status())
    private let changes = AsyncStream.makeStream(
        of: Void.self, bufferingPolicy: .bufferingNewest(1))

    init(shard number: Int, _ state: SharedState, sizeMax: Int) {
        (self.number, self.state, self.sizeMax) = (number, state, sizeMax)
    }

    var spool: Spool { state.spool }

    var shard: SpoolState.Shard {
        guard let shard = state.current.shards.first(where: { $0.number == number }) else {
            fatalError("a shard was retired while it was followed")
        }
        return shard
    }

    var status: Status { shared.withLock { $0 } }

    var isFull: Bool { status.spoolSize + Self.chunkSizeMax > sizeMax }

    func update(_ change: (inout Status) throws -> Void) rethrows {
        try shared.withLock { try change(&$0) }
    }

    /// So that a command is reported once, however often the source runs it.
    func isFirstReport(of command: String) -> Bool {
        shared.withLock { $0.reportedCommands.insert(command).inserted }
    }

    func wakeApplier() { changes.continuation.yield() }

    /// Returns at once if `wakeApplier` has been called since the last wait.
    func waitForChange() async throws {
        for await _ in changes.stream { break }
        try Task.checkCancellation()
    }

    // MARK: Files

    func snapshotPath(_ generation: Int) -> String { spool.path("\(number).\(generation).rdb") }

    func segmentPath(_ generation: Int, at offset: Int) -> String {
        spool.path("\(number).\(generation).\(offset)")
    }

    /// Removes the files that are no longer needed.
    func trim(to checkpoint: Checkpoint) throws {
        try update { status in
            guard checkpoint.covers(0, of: status.generation) else { return }
            var paths = [snapshotPath(status.generation)]
            while status.segments.count > 1, status.segments[1] <= checkpoint.position.offset {
                paths.append(segmentPath(status.generation, at: status.segments.removeFirst()))
            }
            for path in paths {
                guard let size = FileSystem.size(of: path) else { continue }
                try FileSystem.removeFile(path)
                status.spoolSize -= size
            }
        }
    }
}
