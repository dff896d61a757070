internal import MartletAdmin
internal import MartletBuild
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// This node's part of `StatisticsReport`, where the fields are described.
///
/// Its size does not grow with the cluster, since one node collects it from all. Asks the storage
/// engine and the file system, so it is not made on a loop.
struct NodeStatistics {
    /// Node numbers in one list.
    private static let listMax = 64

    private let services: NodeServices
    private let number: NodeNumber
    private let readings: [ShardReading]
    private let total: ShardFigures
    private let configuration: Configuration
    /// When the readings were taken: rates are computed from it.
    private let nowNs: UInt64

    init(_ services: NodeServices, number: NodeNumber, _ readings: [ShardReading], nowNs: UInt64) {
        self.services = services
        self.number = number
        self.readings = readings
        self.nowNs = nowNs
        total = .sum(readings.map(\.figures))
        configuration = services.configuration.current
    }

    var json: JSON {
        let state = services.reachability.current
        let topology = state.topology
        let warnings =
            configuration.doubts(topology, as: number) + state.modeWarnings(configuration)
        let held = topology.partitioning.all.count {
            topology.placement.place(of: number, in: $0) != nil
        }
        let errors = ErrorCodes.byLabel(total.errors)
        return [
            "version": .string(Release.version),
            "commit": .string(Build.commit),
            "started_at_ms": .exact(services.startedAt.wallMs),
            "uptime_ms": .exact((nowNs - services.startedAt.monotonicNs) / 1_000_000),
            "unreadiness": services.unreadiness.map(JSON.string) ?? .null,
            "clock_defect": state.clockDefect.map(JSON.string) ?? .null,
            "warnings": .array(warnings.map(JSON.string)),
            ModeSurvey.field: .string(configuration.consistencyMode.rawValue),
            "clients": .integer(services.clients.count),
            "keys": .integer(total.keys.estimate(partitions: held).live),
            "memory_bytes": .integer(ProcessFacts.residentBytes),
            "shedding_load": .bool(readings.contains { $0.isLoopBehind || $0.isDiskBehind }),
            "partitions_unavailable": .integer(
                state.unavailablePartitions(configuration, own: number)),
            "disk": disk,
            "commands": .exact(total.commands),
            "writes": .exact(total.engine.writes),
            "errors": .object(errors.map { JSON.Member($0.key, .exact($0.value)) }),
            "recent": [
                "atomicity_fallbacks": recent(\.fallbacks), "errors": recent(\.errors),
            ],
            "certificate_seconds_left": certificates,
            "events": .array(services.events.shared.map(\.json)),
            "latency_us": latency,
            "hints": hints,
            "repair": repair,
            "tombstones": tombstones,
            "backups": services.backups.withLock { $0?.history.json ?? .null },
            "logs": topology.linearizable.isUsed ? LogsReport(total.logs).json : .null,
            "regions": .object(
                RegionReading.sum(readings).prefix(Self.listMax).map {
                    JSON.Member($0.region, $0.reading.flow.json)
                }),
        ]
    }

    private var disk: JSON {
        let statistics = services.storage.statistics
        return [
            "state": .string(services.storage.spaceState.name),
            "size_bytes": services.diskSizeBytes.map(JSON.integer) ?? .null,
            "free_bytes": .exact(statistics.freeBytes),
            "data_bytes": .exact(statistics.tableFilesBytes + statistics.memtableBytes),
            "floor_bytes": .integer(Int(clamping: services.storage.spaceBytes.1)),
            "corrupt": .bool(services.reachability.current.damageNs != nil),
        ]
    }

    private func recent(_ names: (RecentFailures.Reading) -> [String]) -> JSON {
        .array(Set(readings.flatMap { names($0.recentFailures) }).sorted().map(JSON.string))
    }

    private var certificates: JSON {
        guard let loaded = services.tls.loaded else { return .null }
        let now = Int(SystemClock.wallMs() / 1000)
        return ["node": .integer(loaded.nodeExpiry - now), "ca": .integer(loaded.caExpiry - now)]
    }

    private var latency: JSON {
        var histogram = LatencyHistogram()
        for reading in readings { histogram.add(reading.latencies) }
        return .array(
            histogram.counts.enumerated().filter { $0.element > 0 }.map { index, count in
                let lowerUs = index == 0 ? 0 : LatencyHistogram.upperUs(of: index - 1)
                return .array(
                    [lowerUs, LatencyHistogram.upperUs(of: index), count].map(JSON.exact))
            })
    }

    private var hints: JSON {
        let all = HintStatistics.sum(readings.map(\.hints))
        let oldestMs = all.compactMap { $0.ageMs(nowNs: nowNs) }.max()
        return [
            "records": .integer(all.reduce(0) { $0 + $1.records }),
            "bytes": .integer(all.reduce(0) { $0 + $1.bytes }),
            "oldest_seconds": oldestMs.map { JSON.integer(Int($0 / 1000)) } ?? .null,
            "dirty_partitions": .integer(all.reduce(0) { $0 + $1.dirty.count }),
            "targets": Self.list(all.filter { $0.records > 0 }.map(\.target)),
        ]
    }

    private var repair: JSON {
        let oldestNs = RepairStatistics.sum(readings.map(\.repair)).map(\.staleNs).min()
        return [
            "age_seconds": oldestNs.map { Self.seconds(ns: nowNs - min(nowNs, $0)) } ?? .null,
            "period_seconds": .integer(configuration.antiEntropySeconds),
            "keys_repaired": .exact(total.engine.keysRepaired),
        ]
    }

    private var tombstones: JSON {
        let purge = PurgeStatistics.sum(readings.map(\.purge))
        return [
            "count": .integer(purge.tombstones),
            "age_seconds": Self.seconds(ns: purge.ageNs),
            "purged": .exact(total.engine.tombstonesPurged),
            "waits_for": Self.list(purge.heldBack.map(\.node)),
        ]
    }

    private static func seconds(ns: UInt64) -> JSON { .exact(ns / 1_000_000_000) }

    private static func list(_ nodes: [NodeNumber]) -> JSON {
        .array(Set(nodes).sorted().prefix(listMax).map { .integer(Int($0.rawValue)) })
    }
}

extension NodeServices {
    /// Of the file system that holds the data directory. May block.
    var diskSizeBytes: Int? {
        // Reports leave out a size that cannot be read.
        try? FileSystem.sizeBytes(at: configuration.current.dataDirectory)
    }

    func readStatistics(
        of number: NodeNumber, origin: Int, done: @escaping @Sendable ([UInt8]) -> Void
    ) {
        gather(origin: origin, { (shard: Shard) in ShardReading(shard) }) { _, readings in
            let nowNs = SystemClock.monotonicNs()
            // If the workers are overloaded there is no response, and the report says so.
            _ = self.workers.submit {
                let statistics = NodeStatistics(self, number: number, readings, nowNs: nowNs)
                let passwords = PasswordComparison(self.configuration.current)
                let json = Array(passwords.signed(statistics.json).text.utf8)
                self.run(on: origin) { done(json) }
            }
        }
    }
}
