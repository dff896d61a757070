internal import MartletControlPlane
internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords
internal import MartletScripting
internal import MartletSessions

/// What one shard has counted, taken on its loop to be added up elsewhere.
struct ShardFigures: Sendable {
    var commands: UInt64 = 0
    var commandsPerSecond: UInt64 = 0
    var latencies = CommandLatencies()
    /// Writes that no fsync covers yet.
    var unsyncedWrites = 0
    var errors: [String: UInt64] = [:]
    var errorCount: UInt64 = 0
    var inputBytes: UInt64 = 0
    var outputBytes: UInt64 = 0
    var mailboxRefusals: UInt64 = 0
    var loop = LoopStatistics()
    var engine = ShardCounters()
    var inFlight = 0
    var parked = 0
    var logs = LogStatistics()
    /// Bytes of the writes that some replica has not answered.
    var writeBytes = 0
    var cacheBytes = 0
    /// Bytes of the largest half-received commands and of the longest queue of replies.
    var inputBytesMax = 0
    var outputBytesMax = 0
    var blockedClients = 0
    /// By position: whether a reader of a consumer group is among the waiters.
    var awaitedKeys: [Position: Bool] = [:]
    var subscribers = 0
    var runningScripts = 0
    /// Of running scripts, and of the Lua states that are kept for later ones.
    var scriptBytes = 0
    var idleLuaBytes = 0
    var scriptRuns: UInt64 = 0
    var scriptAborts: UInt64 = 0
    var fallbacks: [AtomicityFallback: UInt64] = [:]
    var transactions: UInt64 = 0
    var transactionGroups: UInt64 = 0
    var inDoubtCount = 0
    var keys = KeyCount.none
    /// Members that this loop is connected to.
    var peersConnected = 0
    /// On the loop that has the control plane.
    var consensus: ConsensusStatus?

    init() {}

    init(_ shard: Shard) {
        latencies = shard.clients.latencies
        commands = latencies.count
        unsyncedWrites = shard.unsyncedWrites
        commandsPerSecond = shard.clients.statistics.commandsPerSecond
        errors = shard.clients.statistics.errors
        errorCount = shard.clients.statistics.errorCount
        inputBytes = shard.clients.statistics.inputBytes
        outputBytes = shard.clients.statistics.outputBytes
        mailboxRefusals = shard.clients.statistics.mailboxRefusals
        loop = shard.loopStatistics
        engine = shard.dataPlane.counters
        inFlight = shard.dataPlane.inFlightCount
        parked = shard.dataPlane.parkedCount
        logs = shard.dataPlane.logStatistics
        writeBytes = shard.dataPlane.writeBytes
        cacheBytes = shard.dataPlane.cacheBytes
        for session in shard.clients.allSessions {
            inputBytesMax = max(inputBytesMax, session.info.inputBytes)
            outputBytesMax = max(outputBytesMax, session.info.outputBytes)
            if session.isBlocked {
                blockedClients += 1
                let (awaited, needsKey) = session.awaitedKeys
                awaitedKeys.merge(awaited.lazy.map { ($0.position, needsKey) }) { $0 || $1 }
            }
            if session.isSubscribed { subscribers += 1 }
        }
        let scripts = shard.clients.scripts
        (runningScripts, scriptBytes) = (scripts.runningCount, scripts.footprint)
        idleLuaBytes = shard.lua.idleFootprint
        (scriptRuns, scriptAborts) = (scripts.runCount, scripts.abortCount)
        fallbacks = shard.clients.statistics.fallbacks
        transactions = shard.clients.statistics.transactions
        transactionGroups = shard.clients.statistics.transactionGroups
        inDoubtCount = shard.dataPlane.inDoubtCount
        keys = shard.keyCount
        consensus = shard.control?.consensus
        peersConnected = shard.topology.members.count { shard.peers.isReady($0.number) }
    }

    /// The figures of all shards as if they were one's.
    static func sum(_ parts: [ShardFigures]) -> ShardFigures {
        parts.reduce(into: ShardFigures()) { $0.add($1) }
    }

    private mutating func add(_ other: ShardFigures) {
        consensus = consensus ?? other.consensus
        latencies.add(other.latencies)
        unsyncedWrites += other.unsyncedWrites
        commands += other.commands
        commandsPerSecond += other.commandsPerSecond
        errors.merge(other.errors) { $0 + $1 }
        errorCount += other.errorCount
        inputBytes += other.inputBytes
        outputBytes += other.outputBytes
        mailboxRefusals += other.mailboxRefusals
        loop.add(other.loop)
        engine.add(other.engine)
        inFlight += other.inFlight
        parked += other.parked
        logs.add(other.logs)
        writeBytes += other.writeBytes
        cacheBytes += other.cacheBytes
        inputBytesMax = max(inputBytesMax, other.inputBytesMax)
        outputBytesMax = max(outputBytesMax, other.outputBytesMax)
        blockedClients += other.blockedClients
        awaitedKeys.merge(other.awaitedKeys) { $0 || $1 }
        runningScripts += other.runningScripts
        scriptBytes += other.scriptBytes
        idleLuaBytes += other.idleLuaBytes
        scriptRuns += other.scriptRuns
        scriptAborts += other.scriptAborts
        fallbacks.merge(other.fallbacks, uniquingKeysWith: +)
        transactions += other.transactions
        transactionGroups += other.transactionGroups
        inDoubtCount += other.inDoubtCount
        subscribers += other.subscribers
        keys.add(other.keys)
        peersConnected = max(peersConnected, other.peersConnected)
    }

    /// What was counted since `earlier`; gauges stay what they are.
    func since(_ earlier: ShardFigures) -> ShardFigures {
        var result = self
        result.latencies.subtract(earlier.latencies)
        result.commands -= min(commands, earlier.commands)
        result.errorCount -= min(errorCount, earlier.errorCount)
        result.inputBytes -= min(inputBytes, earlier.inputBytes)
        result.outputBytes -= min(outputBytes, earlier.outputBytes)
        result.errors = errors.reduce(into: [:]) { left, error in
            let count = error.value - min(error.value, earlier.errors[error.key] ?? 0)
            if count > 0 { left[error.key] = count }
        }
        for counter in [\ShardCounters.expirations, \.evictions, \.keysFound, \.keysMissed] {
            let before = earlier.engine[keyPath: counter]
            result.engine[keyPath: counter] -= min(engine[keyPath: counter], before)
        }
        return result
    }
}

extension ShardCounters {
    fileprivate mutating func add(_ other: ShardCounters) {
        for counter in Self.all { self[keyPath: counter] += other[keyPath: counter] }
    }

    private static var all: [WritableKeyPath<ShardCounters, UInt64>] {
        [
            \.reads, \.writes, \.keysFound, \.keysMissed, \.forwards, \.cacheHits, \.cacheMisses,
            \.quorumFailures, \.mismatches, \.replicaWrites, \.replicaReads, \.siblingsMade,
            \.coverings, \.actorsPruned, \.repairs, \.backgroundRepairs, \.repairsFailed, \.hedges,
            \.hedgesWon, \.unbatchedKeys, \.lockRounds, \.lockTimeouts, \.logElections, \.logWrites,
            \.branches,
            \.recoveries, \.bypassedIntents, \.sloppyCommands, \.proposals, \.proposalsRefused,
            \.proposalsAbandoned, \.proposalsAdopted, \.proposedWrites, \.inquiries,
            \.hedgesDenied, \.probes, \.amnesias, \.refusals, \.stampsRefused,
            \.stampsSettled, \.clockRefusals, \.corruptRecords,
            \.recordsRepaired, \.actorsRenewed,
            \.expirations, \.overloads, \.lateDrops, \.delayRefusals, \.diskRefusals,
            \.sloppyWrites, \.hintsStored, \.hintsDelivered, \.hintsTaken, \.hintsDropped,
            \.hintRangesDropped, \.treeRequests, \.exchanges, \.exchangesEqual,
            \.segmentsDiffering, \.keysRepaired, \.bytesRepaired, \.treesCounted,
            \.segmentsCorrected, \.tombstonesPurged, \.fallbackCommands, \.fallbackWrites,
            \.postponements, \.actorsRetired, \.keysStreamed, \.bytesStreamed, \.keysCleanedUp,
            \.cellFetches, \.cellBytesSent, \.filesStreamed, \.evictions,
        ]
    }
}
