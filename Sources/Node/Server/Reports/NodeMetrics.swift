internal import MartletAdmin
internal import MartletBuild
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// All that a node measures: the one table that Prometheus' text and the JSON of the admin port are
/// made of. Names are scripted against: they may be added, never changed.
struct NodeMetrics {
    private let services: NodeServices
    private let number: NodeNumber
    private let readings: [ShardReading]
    private let total: ShardFigures
    private let state: Reachability.State
    private let configuration: Configuration
    private let nowNs: UInt64

    init(_ services: NodeServices, number: NodeNumber, _ readings: [ShardReading]) {
        self.services = services
        self.number = number
        self.readings = readings
        total = .sum(readings.map(\.figures))
        state = services.reachability.current
        configuration = services.configuration.current
        nowNs = SystemClock.monotonicNs()
    }

    var all: [Metric] {
        process + clients + commands + engine + waiting + hints + members + consensus + peers
            + detector + log + repair + tombstones + OverloadMetrics(readings, total: total).all
            + total.loop.metrics + StorageMetrics(services).all + Metric.ofBounds(readings)
            + Metric.ofChanges(readings)
            + IndexReport.metrics(of: services.indexReports(at: number))
            + backups + RegionMetrics(readings, state, node: number).all
    }

    private var backups: [Metric] {
        services.backups.withLock { $0?.history.metrics ?? [] }
            + services.snapshots.withLock { $0?.metrics ?? [] }
    }

    // MARK: The process

    private var process: [Metric] {
        let (user, system) = ProcessFacts.processorSeconds
        let uptimeNs = nowNs - services.startedAt.monotonicNs
        return [
            Metric(
                "martlet_build_info", .gauge,
                "Always 1; the labels give the version and the commit.",
                [MetricSample(1, ["version": Release.version, "commit": Build.commit])]),
            .gauge(
                "martlet_feature_level", "The cluster's feature level.",
                Double(state.topology.featureLevel.rawValue)),
            .gauge(
                "martlet_feature_level_supported",
                "The highest feature level that this node's build supports.",
                Double(FeatureLevel.highest.rawValue)),
            .gauge(
                "martlet_consistency_mode_mismatches",
                "Members whose consistency-mode differs from this node's.",
                Double(state.modeMismatches.count)),
            .gauge(
                "martlet_ready", "1 when the node serves requests, 0 when not.",
                services.unreadiness == nil ? 1 : 0),
            .gauge(
                "martlet_start_time_seconds", "Start time of the node, in Unix seconds.",
                Double(services.startedAt.wallMs) / 1000),
            .gauge(
                "martlet_uptime_seconds", "Seconds since the node started.",
                Double(uptimeNs) / 1e9),
            .total(
                "martlet_unclean_starts_total",
                "Starts of this data directory after an unclean shutdown.",
                services.uncleanStarts),
            .gauge(
                "martlet_resident_memory_bytes", "Resident memory of the process.",
                Double(ProcessFacts.residentBytes)),
            Metric(
                "martlet_cpu_seconds_total", .counter, "CPU time of all threads.",
                [
                    MetricSample(user, ["mode": "user"]),
                    MetricSample(system, ["mode": "system"]),
                ]),
            .gauge(
                "martlet_processors",
                "CPUs that the process may use, given its affinity mask and cgroup quota.",
                HostFacts.processors),
        ]
    }

    private var log: [Metric] {
        [
            .counter(
                "martlet_log_lines_dropped_total",
                "Log lines dropped because the log's reader was too slow.",
                services.log.droppedCount)
        ]
    }

    // MARK: Clients and their commands

    private var clients: [Metric] {
        let clients = services.clients
        return [
            .gauge("martlet_clients", "Connected clients.", Double(clients.count)),
            .gauge(
                "martlet_blocked_clients", "Clients waiting in a blocking command.",
                Double(total.blockedClients)),
            .gauge(
                "martlet_subscribed_clients", "Clients with pub/sub subscriptions.",
                Double(total.subscribers)),
            .gauge(
                "martlet_running_scripts", "Scripts and functions that are running.",
                Double(total.runningScripts)),
            .total(
                "martlet_script_runs_total",
                "Runs of scripts and functions, including restarts after a lock conflict.",
                total.scriptRuns),
            .total(
                "martlet_script_aborts_total",
                "Scripts and functions aborted by a limit, a kill or a closed connection.",
                total.scriptAborts),
            .total(
                "martlet_non_atomic_commands_total",
                "Multi-key commands and MULTI blocks on ordered keys that ran non-atomically.",
                total.fallbacks.values.reduce(0, +)),
            Metric(
                "martlet_atomicity_fallbacks_total", .counter,
                "Times that a request on ordered keys continued without atomicity.",
                total.engine.fallbacks(with: total.fallbacks).map {
                    MetricSample(Double($0.count), ["reason": $0.reason])
                }),
            .total(
                "martlet_transactions_total", "Transactions that reached their commit.",
                total.transactions),
            .total(
                "martlet_transaction_groups_total", "Groups in which transactions were committed.",
                total.transactionGroups),
            .gauge(
                "martlet_transactions_in_doubt",
                "Transactions prepared on this node that await the commit decision.",
                Double(total.inDoubtCount)),
            .total(
                "martlet_client_connections_total", "Client connections accepted.",
                clients.receivedCount),
            .total(
                "martlet_client_rejections_total",
                "Client connections rejected because 'maxclients' was reached.",
                clients.rejectedCount),
            .total(
                "martlet_client_evictions_total",
                "Clients disconnected because all buffers together exceeded 'client-memory'.",
                clients.evictedCount),
            .gauge(
                "martlet_client_buffer_bytes",
                "Size of the input and output buffers of all clients.",
                Double(clients.bufferedBytes)),
            .total(
                "martlet_client_received_bytes_total", "Bytes received from clients.",
                total.inputBytes),
            .total("martlet_client_sent_bytes_total", "Bytes sent to clients.", total.outputBytes),
        ]
    }

    private var commands: [Metric] {
        var latencies = LatencyHistogram()
        for reading in readings { latencies.add(reading.latencies) }
        let errors = ErrorCodes.byLabel(total.errors)
        return [
            Metric(
                "martlet_commands_total", .counter,
                "Commands answered, by the shard of the client's connection.",
                perShard { Double($0.figures.commands) }),
            Metric(
                "martlet_command_duration_seconds", .histogram,
                "Time from a command's arrival to its reply.",
                [MetricSample(latencies.seconds)]),
            Metric(
                "martlet_error_replies_total", .counter,
                "Error replies sent to clients, by error code; OTHER for a script's own codes.",
                errors.map { MetricSample(Double($0.value), ["code": $0.key]) }),
        ]
    }

    // MARK: Data planes

    private var engine: [Metric] {
        Self.counters.map { name, counter, help in
            .total("martlet_\(name)_total", help, total.engine[keyPath: counter])
        }
    }

    private static var counters: [(String, KeyPath<ShardCounters, UInt64>, String)] {
        [
            ("reads", \.reads, "Commands coordinated here that wrote nothing."),
            ("writes", \.writes, "Commands coordinated here that wrote."),
            ("key_hits", \.keysFound, "Keys that read-only commands found."),
            ("key_misses", \.keysMissed, "Keys that read-only commands did not find."),
            (
                "forwards", \.forwards,
                "Commands forwarded to a replica of their key."
            ),
            ("replica_reads", \.replicaReads, "Replica reads served for other coordinators."),
            ("replica_writes", \.replicaWrites, "Replica writes stored for other coordinators."),
            (
                "quorum_failures", \.quorumFailures,
                "Commands that failed with NOQUORUM because too few replicas answered."
            ),
            (
                "read_mismatches", \.mismatches,
                "Replica responses to reads that differed from the coordinator's copy."
            ),
            (
                "read_repairs", \.repairs,
                "Read repairs sent while the client waited."
            ),
            (
                "read_repairs_background", \.backgroundRepairs,
                "Read repairs sent after the reply to the client."
            ),
            (
                "read_repairs_failed", \.repairsFailed,
                "Read repairs that the replica did not acknowledge."
            ),
            (
                "hedges", \.hedges,
                "Hedged reads sent because a replica exceeded its 99th percentile latency."
            ),
            ("hedges_won", \.hedgesWon, "Hedged reads that answered first."),
            (
                "hedges_denied", \.hedgesDenied,
                "Hedged reads skipped because the budget of 5 % of reads was used up."
            ),
            (
                "replica_probes", \.probes,
                "Extra reads sent to slow replicas to measure their latency."
            ),
            (
                "siblings", \.siblingsMade,
                "Writes that left a key with several concurrent values."
            ),
            (
                "coverings", \.coverings,
                "Overwrites that needed a second round for values their coordinator had not seen."
            ),
            (
                "unbatched_keys", \.unbatchedKeys,
                "Keys that replicas refused to prepare at once, and that were then locked first."
            ),
            ("lock_rounds", \.lockRounds, "Quorum reads that locked their key, in ordered mode."),
            (
                "log_elections", \.logElections,
                "Partition log leader elections that this node won."
            ),
            (
                "log_writes", \.logWrites,
                "Writes of linearizable keys that this node has logged as leader."
            ),
            ("transaction_keys", \.branches, "Keys that transactions locked through this node."),
            (
                "transaction_recoveries", \.recoveries,
                "Locks whose transaction had to be recovered, after a failure or a timeout."
            ),
            (
                "lock_timeouts", \.lockTimeouts,
                "Key locks and lock waits that timed out, and peers detected as stalled."
            ),
            ("proposals", \.proposals, "Proposals of ordered writes that this node has made."),
            (
                "proposals_refused", \.proposalsRefused,
                "Write proposals rejected by every replica; their commands were retried or failed."
            ),
            (
                "proposals_abandoned", \.proposalsAbandoned,
                "Write proposals that ended with an unknown outcome."
            ),
            (
                "proposals_adopted", \.proposalsAdopted,
                "Accepted write proposals that another round had to propose again."
            ),
            (
                "forward_inquiries", \.inquiries,
                "Forwarded writes that were retried because their coordinator did not respond."
            ),
            (
                "context_actors_pruned", \.actorsPruned,
                "Actors pruned from causal contexts that exceeded 'context-actors-max'."
            ),
            (
                "amnesias", \.amnesias,
                "Times this node detected that it had lost its own writes and changed its actor ID."
            ),
            (
                "peer_refusals", \.refusals,
                "Peer requests refused by this node, and its own requests refused by peers."
            ),
            (
                "timestamps_refused", \.stampsRefused,
                "Writes rejected for a timestamp more than 'clock-drift-max-ms' ahead."
            ),
            (
                "timestamps_settled", \.stampsSettled,
                "Stored objects whose impossible future timestamps were reset."
            ),
            (
                "clock_refusals", \.clockRefusals,
                "Commands rejected because this node's clock is wrong."
            ),
            (
                "corrupt_records", \.corruptRecords,
                "Records that could not be read from disk or decoded."
            ),
            (
                "actors_renewed", \.actorsRenewed,
                "Keys given a new actor because their record may lack this node's earlier dots."
            ),
            (
                "records_healed", \.recordsRepaired,
                "Unreadable records repaired from other replicas."
            ),
            ("expirations", \.expirations, "Values dropped on this node because they expired."),
            (
                "overloads", \.overloads,
                "Requests rejected because too many were in flight or waiting for the disk."
            ),
            (
                "late_drops", \.lateDrops,
                "Requests dropped because their sender's timeout had passed."
            ),
            (
                "postponements", \.postponements,
                "Commands on large values deferred to a later pass of the event loop."
            ),
            (
                "sloppy_writes", \.sloppyWrites,
                "Writes sent to a fallback node in place of an unavailable primary."
            ),
            (
                "stand_ins", \.fallbackCommands,
                "Commands coordinated as a fallback node because no primary was reachable."
            ),
            ("stand_in_writes", \.fallbackWrites, "Writes coordinated as a fallback node."),
            ("hints_stored", \.hintsStored, "Hints stored, or merged into stored hints."),
            ("hints_delivered", \.hintsDelivered, "Hints delivered and deleted."),
            ("hints_taken", \.hintsTaken, "Hints that other nodes delivered to this node."),
            (
                "hints_dropped", \.hintsDropped,
                "Hints dropped for exceeding 'hint-bytes-max' or 'hint-age-max', or unreadable."
            ),
            ("hint_ranges_dropped", \.hintRangesDropped, "Partitions whose hints were dropped."),
            (
                "anti_entropy_questions", \.treeRequests,
                "Merkle tree requests sent to other replicas and answered."
            ),
            (
                "anti_entropy_exchanges", \.exchanges,
                "Anti-entropy comparisons of a partition with another replica."
            ),
            (
                "anti_entropy_equal", \.exchangesEqual,
                "Anti-entropy comparisons that found a partition equal on both replicas."
            ),
            (
                "anti_entropy_segments_differing", \.segmentsDiffering,
                "Merkle tree leaves that differed from another replica's."
            ),
            (
                "anti_entropy_keys_repaired", \.keysRepaired,
                "Keys sent to other replicas by anti-entropy."
            ),
            (
                "anti_entropy_bytes_repaired", \.bytesRepaired,
                "Bytes of keys and values sent to other replicas by anti-entropy."
            ),
            (
                "collection_fetches", \.cellFetches,
                "Requests to another replica for missing elements of a large collection."
            ),
            (
                "collection_fetch_bytes_sent", \.cellBytesSent,
                "Bytes sent to replicas that lacked elements of a large collection."
            ),
            ("moves_keys_streamed", \.keysStreamed, "Keys streamed to other replicas."),
            ("moves_bytes_streamed", \.bytesStreamed, "Bytes streamed to other replicas."),
            (
                "moves_files_streamed", \.filesStreamed,
                "SST files that this node has made of streams."
            ),
            (
                "moves_keys_shed", \.keysCleanedUp,
                "Keys deleted because this node no longer replicates their keyspace."
            ),
            ("trees_counted", \.treesCounted, "Merkle trees rebuilt from stored data."),
            (
                "tree_segments_corrected", \.segmentsCorrected,
                "Merkle tree leaves that did not match the stored data, a sign of corruption."
            ),
            (
                "tombstones_purged", \.tombstonesPurged,
                "Tombstones of deleted and expired keys purged on this node."
            ),
            (
                "actors_retired", \.actorsRetired,
                "Actors of former members removed from causal contexts."
            ),
            ("object_cache_hits", \.cacheHits, "Object cache hits."),
            ("object_cache_misses", \.cacheMisses, "Object cache misses."),
        ]
    }

    /// What is under way or held at this moment.
    private var waiting: [Metric] {
        let keys = total.keys.estimate(partitions: heldPartitions)
        let mailboxes = services.mailboxes
        let lateWriters = services.lateWriters
        return [
            Metric(
                "martlet_requests_in_flight", .gauge, "Requests waiting for replicas.",
                perShard { Double($0.figures.inFlight) }),
            Metric(
                "martlet_requests_waiting_for_disk", .gauge,
                "Requests waiting for their object to be read from disk.",
                perShard { Double($0.figures.parked) }),
            Metric(
                "martlet_logs_led", .gauge, "Partition logs that this node leads.",
                perShard { Double($0.figures.logs.led) }),
            Metric(
                "martlet_log_entries", .gauge, "Partition log entries not applied by a majority.",
                perShard { Double($0.figures.logs.entries) }),
            Metric(
                "martlet_log_lag_entries", .gauge,
                "Largest follower lag of any partition log, in committed entries not yet applied.",
                perShard { Double($0.figures.logs.lag) }),
            Metric(
                "martlet_logs_stuck", .gauge,
                "Partition logs that hold entries and have made no progress for 10 s.",
                perShard { Double($0.figures.logs.stuck.count) }),
            Metric(
                "martlet_log_writes_skipped_total", .counter,
                "Partition log writes skipped because no replica had the collection to modify.",
                perShard { Double($0.figures.logs.skipped) }),
            Metric(
                "martlet_object_cache_bytes", .gauge, "Size of the cache of decoded objects.",
                perShard { Double($0.figures.cacheBytes) }),
            Metric(
                "martlet_mailbox_messages", .gauge, "Messages queued for a shard's event loop.",
                mailboxes.enumerated().map { index, mailbox in
                    MetricSample(Double(mailbox.count), ["shard": "\(index)"])
                }),
            Metric(
                "martlet_late_batches_total", .counter,
                "Write batches delayed by a RocksDB write stall.",
                lateWriters.enumerated().map { index, writer in
                    MetricSample(Double(writer.count), ["shard": "\(index)"])
                }),
            Metric(
                "martlet_late_batch_bytes", .gauge,
                "Size of the write batches now delayed by a RocksDB write stall.",
                lateWriters.enumerated().map { index, writer in
                    MetricSample(Double(writer.queuedBytes), ["shard": "\(index)"])
                }),
            .gauge(
                "martlet_disk_tasks_waiting", "Reads and scans waiting for an I/O thread.",
                Double(services.workers.queuedCount + services.backgroundWorkers.queuedCount)),
            .gauge(
                "martlet_keys", "Estimated number of live keys on this node.",
                Double(keys.live)),
            .gauge(
                "martlet_keys_expiring", "Estimated number of keys with an expiry on this node.",
                Double(keys.expiring)),
        ]
    }

    /// What is kept for each member that was away.
    private var hints: [Metric] {
        let figures = HintStatistics.sum(readings.map(\.hints))
        let nowNs = SystemClock.monotonicNs()
        func gauge(_ name: String, _ help: String, _ value: (HintStatistics) -> Double) -> Metric {
            Metric(
                name, .gauge, help,
                figures.map { MetricSample(value($0), ["node": "\($0.target)"]) })
        }
        return [
            gauge("martlet_hints", "Hints stored for the member.") { Double($0.records) },
            gauge("martlet_hint_bytes", "Size of the hints stored for the member.") {
                Double($0.bytes)
            },
            gauge("martlet_hint_age_seconds", "Age of the oldest hint for the member.") {
                Double($0.ageMs(nowNs: nowNs) ?? 0) / 1000
            },
            gauge(
                "martlet_hint_dirty_partitions",
                "Partitions in which hints for the member were dropped."
            ) { Double($0.dirty.count) },
        ]
    }

    /// How far replicas are known to hold the same.
    private var repair: [Metric] {
        let figures = RepairStatistics.sum(readings.map(\.repair))
        func gauge(_ name: String, _ help: String, _ value: (RepairStatistics) -> Double) -> Metric
        {
            Metric(
                name, .gauge, help,
                figures.map { MetricSample(value($0), ["node": "\($0.peer)"]) })
        }
        return [
            gauge(
                "martlet_anti_entropy_age_seconds",
                "Longest time since a shared partition was found equal on the member."
            ) { Double(nowNs - min(nowNs, $0.staleNs)) / 1e9 },
            gauge(
                "martlet_anti_entropy_held_back",
                "Partitions whose comparison with the member is blocked or overdue."
            ) { Double($0.heldBack) },
        ]
    }

    private var tombstones: [Metric] {
        let figures = PurgeStatistics.sum(readings.map(\.purge))
        return [
            .gauge(
                "martlet_tombstones", "Tombstones of deleted and expired keys on this node.",
                Double(figures.tombstones)),
            .gauge(
                "martlet_tombstones_age_seconds",
                "Age of the oldest unpurged tombstone in partitions whose purge this node leads.",
                Double(figures.ageNs) / 1e9),
            .gauge(
                "martlet_tombstones_held_back", "Partitions in which a member blocks tombstone GC.",
                Double(figures.heldBack.reduce(0) { $0 + $1.partitions })),
        ]
    }

    // MARK: The cluster

    private var heldPartitions: Int {
        let placement = state.topology.placement
        return state.topology.partitioning.all.count {
            placement.place(of: number, in: $0) != nil
        }
    }

    private var movingPartitions: Int {
        state.topology.transfers.count { $0.newcomer == number || $0.leaver == number }
    }

    private var members: [Metric] {
        [
            .gauge(
                "martlet_topology_epoch", "Epoch of the topology that this node uses.",
                Double(state.topology.epoch)),
            .gauge(
                "martlet_keyspaces", "Keyspaces in this node's topology.",
                Double(state.topology.keyspaces.count)),
            .gauge(
                "martlet_members", "Members of the cluster, including this node.",
                Double(state.topology.members.count)),
            .gauge(
                "martlet_partitions_held", "Partitions that this node replicates.",
                Double(heldPartitions)),
            .gauge(
                "martlet_partitions_moving",
                "Partitions being moved to or from this node.",
                Double(movingPartitions)),
            .gauge(
                "martlet_partitions_unavailable",
                "Partitions with too few reachable replicas for 'r' or 'w'.",
                Double(state.unavailablePartitions(configuration, own: number))),
            .gauge(
                "martlet_writes_held",
                "1 while writes are paused for a membership change, else 0.",
                readings.contains { $0.areWritesHeld } ? 1 : 0),
        ]
    }

    private var detector: [Metric] {
        readings.lazy.compactMap(\.detector).first.map(Metric.detector) ?? []
    }

    private var consensus: [Metric] {
        total.consensus.map(Metric.consensus) ?? []
    }

    private var peers: [Metric] {
        let reachable = state.reachable
        let others = state.topology.members.map(\.number).filter { $0 != number }
        func samples(_ value: (NodeNumber) -> Double) -> [MetricSample] {
            others.map { MetricSample(value($0), ["node": "\($0)"]) }
        }
        return [
            Metric(
                "martlet_peer_reachable", .gauge,
                "1 if all shards are connected to the member, else 0.",
                samples { reachable.contains($0) ? 1 : 0 }),
            Metric(
                "martlet_peer_queued_bytes", .gauge,
                "Bytes queued for sending to the member.",
                samples { Double(PeerQueue.sum(readings, of: $0).bytes) }),
            Metric(
                "martlet_peer_requests_outstanding", .gauge,
                "Requests that the member has not answered yet.",
                samples { Double(PeerQueue.sum(readings, of: $0).requests) }),
            Metric(
                "martlet_peer_lagging", .gauge,
                "1 if the member has left requests unanswered for 0.5 s and is throttled, else 0.",
                samples { PeerQueue.sum(readings, of: $0).isLagging ? 1 : 0 }),
            Metric(
                "martlet_peer_requests_refused_total", .counter,
                "Requests not sent because the member's queue was full.",
                samples { Double(PeerQueue.sum(readings, of: $0).refusedCount) }),
            .gauge(
                "martlet_peer_connections_accepted", "Open inbound connections from other nodes.",
                Double(readings.reduce(0) { $0 + $1.acceptedPeers })),
        ]
    }

    private func perShard(_ value: (ShardReading) -> Double) -> [MetricSample] {
        readings.enumerated().map { index, reading in
            MetricSample(value(reading), ["shard": "\(index)"])
        }
    }
}

extension Metric {
    static func total(_ name: String, _ help: String, _ count: UInt64) -> Metric {
        counter(name, help, Int(clamping: count))
    }
}

extension LatencyHistogram {
    /// In seconds, with a bucket for each power of two: a quarter of the resolution that is
    /// counted, and so few series that a server may keep them for years.
    var seconds: MetricHistogram {
        // The last octave holds what is longer, too, so it has no bound.
        let octaves = counts.count / 4 - 1
        let bounds = (0..<octaves).map { Double(1 << ($0 + 1)) / 1e6 }
        let counts = (0..<octaves).map { octave in
            Int(clamping: self.counts[4 * octave..<4 * octave + 4].reduce(0, +))
        }
        return MetricHistogram(
            bounds: bounds, counts: counts, count: Int(clamping: count), sum: Double(sumNs) / 1e9)
    }
}
