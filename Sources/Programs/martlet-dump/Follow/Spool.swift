internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// A migration's directory, through which `follow`, `verify` and `cutover` also communicate.
///
///     state.json                  `SpoolState`
///     SHARD.GENERATION.rdb        a snapshot, until it is applied
///     SHARD.GENERATION.OFFSET     a segment of the stream: see `SpoolWriter`
///     SHARD.applied               a checkpoint whose writes are all readable
///     SHARD.hold                  an offset that the follower must not pass
///     SHARD.request, .response    `ScanRequest` and `ScanResponse`
///     differences.json            what the last `verify` has found
///     cutover.json                `CutoverRecord`
///     follower.lock, tool.lock    held by `follow`, and by `verify` or `cutover`
struct Spool: Sendable {
    enum Lock: String {
        case follower = "follower.lock"
        case tool = "tool.lock"
    }

    let directory: String

    func path(_ name: String) -> String { "\(directory)/\(name)" }

    func damage(_ reason: String) -> Failure {
        .failed("the spool \(directory) is corrupt (\(reason)): run 'follow' with --resync")
    }

    // MARK: Locks

    /// Waits a moment, since `isLocked` takes the lock too.
    func acquire(_ lock: Lock) throws -> SequentialFile {
        let file = try SequentialFile(path(lock.rawValue), for: .continuing)
        for _ in 0..<20 {
            if file.tryLock() { return file }
            SystemClock.sleep(ms: 50)
        }
        let holder = lock == .follower ? "'follow'" : "'verify' or 'cutover'"
        throw Failure.failed("another \(holder) is using the spool \(directory)")
    }

    func isLocked(_ lock: Lock) throws -> Bool {
        try !SequentialFile(path(lock.rawValue), for: .continuing).tryLock()
    }

    // MARK: Records

    /// Nil if the file does not exist.
    private func read(_ name: String) throws -> [UInt8]? {
        do {
            return try FileSystem.read(path(name))
        } catch {
            guard !FileSystem.exists(path(name)) else { return try FileSystem.read(path(name)) }
            return nil
        }
    }

    func load<Record>(_ name: String, _ decode: (JSON) -> Record?) throws -> Record? {
        guard let bytes = try read(name) else { return nil }
        guard let json = try? JSON(parsing: bytes), let record = decode(json) else {
            throw Failure.failed("\(path(name)) is corrupt, or from a later release")
        }
        return record
    }

    func save(_ json: JSON, as name: String) throws {
        try FileSystem.writeAtomically(Array((json.text + "\n").utf8), to: path(name))
    }

    func loadState() throws -> SpoolState? { try load("state.json", SpoolState.init) }

    func save(_ state: SpoolState) throws { try save(state.json, as: "state.json") }

    func removeFiles(where isRemoved: (String) -> Bool) throws {
        for name in try FileSystem.names(in: directory) where isRemoved(name) {
            try FileSystem.removeFile(path(name))
        }
    }

    // MARK: Progress

    func publish(_ checkpoint: Checkpoint, of shard: Int) throws {
        try FileSystem.publish(checkpoint.bytes, at: path("\(shard).applied"))
    }

    /// It may lag behind the cluster's checkpoint, but is never ahead of it.
    func applied(of shard: Int) throws -> Checkpoint {
        try read("\(shard).applied").flatMap(Checkpoint.init) ?? Checkpoint()
    }

    /// Keeps the follower from passing the offset for as long as the caller has the tool lock.
    ///
    /// The follower looks after it has built a batch. So a batch that misses the hold has only
    /// commands that the source ran before this call.
    func hold(_ shard: Int, at offset: Int) throws {
        try FileSystem.publish(Array("\(offset)".utf8), at: path("\(shard).hold"))
    }

    func release(_ shard: Int) throws { try FileSystem.removeFile(path("\(shard).hold")) }

    func heldOffset(of shard: Int) throws -> Int? {
        guard let bytes = try read("\(shard).hold"), try isLocked(.tool) else { return nil }
        return Int(String(decoding: bytes, as: UTF8.self))
    }
}
