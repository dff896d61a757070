internal import MartletCommands
internal import MartletEssentials
internal import MartletJobs
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletScriptInterface
internal import MartletScripting
internal import MartletSettings
internal import MartletStorage

/// Gives a `JobBoard` its I/O. Only the first loop's is used. Confined to its shard.
final class ShardJobs: ShardTasks, JobHost {
    private let heaps = RunningScript.Heaps()
    private(set) lazy var board = JobBoard(self)

    init(_ shard: Shard) { super.init(shard, workers: shard.services.jobWorkers) }

    var valueSizeMax: Int { shard.configuration.valueBytesMax }

    func read(_ page: JobPage, done: @escaping (JobPage?) -> Void) {
        compute({ [services = shard.services] in Self.fill(page, services) }) { done($0 ?? nil) }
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
