internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletScriptInterface
internal import MartletScripting
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// Gives a `JobBoard` its I/O. Only the first loop's is used. Confined to its shard.
final class ShardJobs: JobHost {
    private unowned let shard: Shard
    private let heaps = RunningScript.Heaps()
    private(set) lazy var board = JobBoard(self)

    init(_ shard: Shard) { self.shard = shard }

    var number: NodeNumber { shard.number }
    var topology: Topology { shard.topology }
    var rules: ConsistencyRules { shard.rules }
    var now: Now { shard.now }
    var valueSizeMax: Int { shard.configuration.valueBytesMax }
    var isEpochConfirmed: Bool { shard.isEpochConfirmed }

    func canReach(_ node: NodeNumber) -> Bool { shard.canReach(node) }

    func after(ms: UInt64, _ work: @escaping () -> Void) {
        guard ms == 0 else { return shard.loop.after(ms: ms, work) }
        // A timer that is due at once could run before the loop has read its sockets.
        let work = Confined(work, to: shard.loop)
        shard.services.run(on: shard.index) { work.value() }
    }

    func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) { shard.clients.ask(node, words, timeoutMs: timeoutMs, done: done) }

    func run(
        _ operation: MartletCommands.Operation, on key: ObjectKey, _ consistency: Consistency,
        done: @escaping (Reply) -> Void
    ) { shard.clients.run(operation, on: key, consistency, done: done) }

    func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, done: @escaping (Value?) -> Void
    ) {
        let (services, index, confined) = (
            shard.services, shard.index, Confined(done, to: shard.loop)
        )
        let isAccepted = services.jobWorkers.submit {
            let value = work()
            services.run(on: index) { confined.value(value) }
        }
        if !isAccepted { done(nil) }
    }

    func read(_ page: JobPage, done: @escaping (JobPage?) -> Void) {
        let services = shard.services
        // It would show that there is nothing where something is lost.
        guard services.gaps.load(ordering: .relaxed) == 0 else { return done(nil) }
        let read = { [self] (logged: [ObjectKey]) in
            compute(
                {
                    var filled = Self.fill(page, services)
                    filled?.dispute(logged)
                    return filled
                }, done: { done($0 ?? nil) })
        }
        guard topology.linearizable.isUsed else { return read([]) }
        let confined = Confined(read, to: shard.loop)
        services.gather(origin: shard.index, { $0.dataPlane.loggedKeys(in: page.positions) }) {
            _, parts in confined.value(Array(parts.joined()))
        }
    }

    private static func fill(_ empty: JobPage, _ services: NodeServices) -> JobPage? {
        var page = empty
        do throws(StorageError) {
            _ = try services.storage.scan(
                .objects, from: RecordKey.first(at: page.positions.lowerBound),
                to: RecordKey.end(of: page.positions.upperBound), limits: .unlimited
            ) { page.add(RecordReading.copy(of: $0), RecordReading.copy(of: $1)) }
        } catch {
            services.noteDamage("a job cannot read the keys", error)
            return nil
        }
        return page
    }

    func startScript(_ source: [UInt8], arguments: [[UInt8]], replyBytesMax: Int)
        throws(CommandFailure) -> any JobScript
    {
        heaps.sizeMax = max(
            shard.configuration.clientMemoryBytesMax, shard.configuration.scriptMemoryBytesMax)
        let engine = shard.lua
        let options = ScriptOptions(
            seed: now.monotonicNs, memoryBytesMax: shard.configuration.scriptMemoryBytesMax,
            replyBytesMax: replyBytesMax)
        do {
            return RunningScript(
                engine.start(
                    try engine.compile(source), keys: [], arguments: arguments, options: options),
                among: heaps)
        } catch {
            throw CommandFailure(error.message)
        }
    }
}

private final class RunningScript: JobScript {
    /// The Lua heaps of all jobs, which no client's account covers.
    final class Heaps {
        var size = 0
        var sizeMax = 0
    }

    private let run: any ScriptCoroutine
    private let heaps: Heaps
    private var countedSize = 0

    init(_ run: any ScriptCoroutine, among heaps: Heaps) { (self.run, self.heaps) = (run, heaps) }

    deinit { heaps.size -= countedSize }

    func resume(with reply: Reply?) -> JobScriptStep {
        let step = run.resume(with: reply)
        let growth = run.footprint - countedSize
        countedSize += growth
        heaps.size += growth
        guard growth <= 0 || heaps.size <= heaps.sizeMax else {
            return .ended(.error("ERR Script aborted: all jobs together exceeded the memory limit"))
        }
        return switch step {
        case .call(let words): .call(words)
        // A message for each key would flood the log.
        case .yielded, .log: .yielded
        case .checkPermission: .ended(.error("ERR a job cannot call redis.acl_check_cmd"))
        case .finished(let result), .aborted(let result): .ended(result)
        }
    }
}
