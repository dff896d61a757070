internal import MartletBuild
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// The sections that Redis has as well.
extension InfoReport {
    var server: [Line] {
        let nowNs = shard.loop.now.monotonicNs
        let uptimeSeconds = (nowNs - services.startedAt.monotonicNs) / 1_000_000_000
        return [
            ("redis_version", Release.redisVersion),
            ("martlet_version", Release.version),
            ("martlet_commit", Build.commit),
            ("redis_mode", configuration.isClusterMode ? "cluster" : "standalone"),
            ("os", HostFacts.kernel),
            ("arch_bits", "\(UInt.bitWidth)"),
            ("multiplexing_api", "epoll"),
            ("process_id", "\(ProcessFacts.processID)"),
            ("run_id", ClusterView.clientID(of: services.nodeID)),
            ("tcp_port", "\(clientPort)"),
            ("server_time_usec", "\(SystemClock.wallUs())"),
            ("uptime_in_seconds", "\(uptimeSeconds)"),
            ("uptime_in_days", "\(uptimeSeconds / 86_400)"),
            ("hz", "100"),
            ("config_file", services.configuration.path ?? ""),
            ("io_threads_active", services.shardCount > 1 ? "1" : "0"),
        ]
    }

    private var clientPort: UInt16 {
        let own = shard.topology.member(shard.number)
        return own.flatMap { SocketAddress($0.clientAddress) }?.port ?? configuration.listen.port
    }

    var clients: [Line] {
        [
            ("connected_clients", "\(services.clients.count)"),
            ("cluster_connections", "\(total.peersConnected)"),
            ("maxclients", "\(services.descriptors.clientsMax)"),
            ("client_recent_max_input_buffer", "\(total.inputBytesMax)"),
            ("client_recent_max_output_buffer", "\(total.outputBytesMax)"),
            ("blocked_clients", "\(total.blockedClients)"),
            ("tracking_clients", "\(services.sessionState.trackedKeys.counts.clients)"),
            ("total_blocking_keys", "\(total.awaitedKeys.count)"),
            ("total_blocking_keys_on_nokey", "\(total.awaitedKeys.count(where: \.value))"),
            ("pubsub_clients", "\(total.subscribers)"),
        ]
    }

    /// All of the process counts: the caches of objects and blocks, memtables, and clients.
    var memory: [Line] {
        let used = ProcessFacts.residentBytes
        let peak = max(used, ProcessFacts.residentBytesPeak)
        let storage = services.storage.statistics
        let scripts = services.sessionState.scripts.withLock { (count: $0.count, size: $0.size) }
        let catalog = services.sessionState.functions.withLock { $0 }
        return [
            ("used_memory", "\(used)"),
            ("used_memory_human", Self.human(used)),
            ("used_memory_rss", "\(used)"),
            ("used_memory_rss_human", Self.human(used)),
            ("used_memory_peak", "\(peak)"),
            ("used_memory_peak_human", Self.human(peak)),
            ("used_memory_dataset", "\(total.cacheBytes)"),
            ("total_system_memory", "\(HostFacts.memoryBytes)"),
            ("total_system_memory_human", Self.human(HostFacts.memoryBytes)),
            ("used_memory_lua", "\(total.scriptBytes)"),
            ("used_memory_vm_total", "\(total.scriptBytes + total.idleLuaBytes)"),
            ("used_memory_scripts", "\(scripts.size)"),
            ("number_of_cached_scripts", "\(scripts.count)"),
            ("number_of_functions", "\(catalog.functionCount)"),
            ("number_of_libraries", "\(catalog.libraries.count)"),
            ("maxmemory", "0"),
            ("maxmemory_human", "0B"),
            ("maxmemory_policy", "noeviction"),
            ("mem_fragmentation_ratio", "1.00"),
            ("mem_clients_normal", "\(services.clients.bufferedBytes)"),
            ("mem_allocator", "libc"),
            ("lazyfree_pending_objects", "0"),
            ("martlet_memory", "\(configuration.memoryBytes)"),
            ("martlet_object_cache_bytes", "\(total.cacheBytes)"),
            ("martlet_block_cache_bytes", "\(storage.blockCacheBytes)"),
            ("martlet_memtable_bytes", "\(storage.memtableBytes)"),
        ]
    }

    var persistence: [Line] {
        [
            ("loading", "0"),
            ("async_loading", "0"),
            ("rdb_changes_since_last_save", "\(total.unsyncedWrites)"),
            ("rdb_bgsave_in_progress", "0"),
            ("rdb_last_save_time", "\(services.lastSaveSeconds.load(ordering: .relaxed))"),
            ("rdb_last_bgsave_status", "ok"),
            ("aof_enabled", "1"),
            ("aof_rewrite_in_progress", "0"),
            ("aof_last_write_status", "ok"),
        ]
    }

    /// Those past their deadlines, whether or not their values are dropped yet.
    private var expiredKeys: Int {
        func count(_ figures: ShardFigures) -> Int {
            Int(figures.engine.expirations) + figures.keys.total.expired
        }
        return max(0, count(total) - count(base.figures))
    }

    var stats: [Line] {
        let (clients, tracked) = (services.clients, services.sessionState.trackedKeys.counts)
        return [
            ("total_connections_received", "\(clients.receivedCount - base.connections)"),
            ("total_commands_processed", "\(recent.commands)"),
            ("instantaneous_ops_per_sec", "\(total.commandsPerSecond)"),
            ("total_net_input_bytes", "\(recent.inputBytes)"),
            ("total_net_output_bytes", "\(recent.outputBytes)"),
            ("rejected_connections", "\(clients.rejectedCount - base.rejections)"),
            ("sync_full", "0"),
            ("expired_keys", "\(expiredKeys)"),
            ("keyspace_hits", "\(recent.engine.keysFound)"),
            ("keyspace_misses", "\(recent.engine.keysMissed)"),
            ("evicted_keys", "\(recent.engine.evictions)"),
            ("evicted_clients", "\(clients.evictedCount)"),
            ("pubsub_channels", "\(services.sessionState.channels.names(of: .channel).count)"),
            ("pubsub_patterns", "\(services.sessionState.channels.names(of: .pattern).count)"),
            (
                "pubsubshard_channels",
                "\(services.sessionState.channels.names(of: .shardChannel).count)"
            ),
            ("tracking_total_keys", "\(tracked.keys)"),
            ("tracking_total_items", "\(tracked.items)"),
            ("tracking_total_prefixes", "\(tracked.prefixes)"),
            ("total_error_replies", "\(recent.errorCount)"),
        ]
    }

    /// Every node takes writes, so every node is a master and none a replica of another.
    var replication: [Line] {
        [
            ("role", "master"),
            ("connected_slaves", "0"),
            ("master_failover_state", "no-failover"),
            ("master_replid", ClusterView.clientID(of: shard.topology.clusterID)),
            ("master_repl_offset", "0"),
        ]
    }

    var processor: [Line] {
        let (user, system) = ProcessFacts.processorSeconds
        return [
            ("used_cpu_sys", Self.decimal(system)),
            ("used_cpu_user", Self.decimal(user)),
            ("used_cpu_sys_children", Self.decimal(0)),
            ("used_cpu_user_children", Self.decimal(0)),
        ]
    }

    var errors: [Line] {
        recent.errors.sorted { $0.key < $1.key }
            .map { ("errorstat_\($0.key)", "count=\($0.value)") }
    }

    var commands: [Line] {
        recent.latencies.all.map { name, figures in
            let calls = figures.histogram.count
            let us = figures.histogram.sumNs / 1000
            let each = Self.decimal(Double(us) / Double(max(calls, 1)), digits: 2)
            let text =
                "calls=\(calls),usec=\(us),usec_per_call=\(each),"
                + "rejected_calls=\(figures.rejections),failed_calls=\(figures.failures)"
            return ("cmdstat_\(name)", text)
        }
    }

    var latencies: [Line] {
        recent.latencies.all.filter { $0.figures.histogram.count > 0 }.map { name, figures in
            let quantiles = [("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999)].map {
                "\($0)=\(figures.histogram.quantileUs($1)).000"
            }
            return ("latency_percentiles_usec_\(name)", quantiles.joined(separator: ","))
        }
    }

    var keyspace: [Line] {
        Database.allCases.compactMap { database in
            let own = shard.clients.keyReader.estimate(keys, in: database)
            guard own.live > 0 else { return nil }
            let expires = "expires=\(own.expiring),avg_ttl=\(own.averageLeftMs)"
            return ("db\(database)", "keys=\(own.live),\(expires)")
        }
    }

    // MARK: Numbers

    /// As Redis shortens bytes: two decimals and a letter.
    private static func human(_ bytes: Int) -> String {
        guard bytes >= 1024 else { return "\(bytes)B" }
        var value = Double(bytes)
        var unit = 0
        while value >= 1024, unit < 4 {
            value /= 1024
            unit += 1
        }
        return decimal(value, digits: 2) + ["B", "K", "M", "G", "T"][unit]
    }

    private static func decimal(_ value: Double, digits: Int = 6) -> String {
        let scale = digits == 2 ? 100 : 1_000_000
        let scaled = Int((value * Double(scale)).rounded())
        let fraction = "\(scaled % scale)"
        let zeros = String(repeating: "0", count: digits - fraction.count)
        return "\(scaled / scale).\(zeros)\(fraction)"
    }
}
