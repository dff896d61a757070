internal import MartletAntiEntropy
internal import MartletConsensus
internal import MartletEngine
internal import MartletEssentials
public import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSessions
public import MartletSettings
internal import MartletStorage
internal import Synchronization

/// A whole node: storage, loops, shards, listeners, admin port; from the first look at the data
/// directory to an orderly end.
///
/// Confined to the thread that runs it.
public final class Node {
    private let configuration: Configuration
    private let log: Log
    private let storage: RocksDBStorage
    private let facts: NodeFacts
    private let sockets: NodeSockets
    private let services: NodeServices
    private let startedNs: UInt64
    private let topology: Topology
    private let consensus: RaftStored
    private let number: NodeNumber
    private var peerListener: Confined<TCPListener>?
    private var clientListeners: [Confined<TCPListener>] = []
    private let admin: AdminPort
    private let backups: BackupKeeper
    private let schedule: BackupSchedule
    private let snapshots: SnapshotKeeper

    /// Opens everything, joins or founds the cluster if need be, and serves.
    ///
    /// Throws one line for the operator when something is in the way: nothing was started then.
    public static func start(
        _ store: ConfigurationStore, log: Log
    ) throws(StartFailure) -> Node {
        let startedNs = SystemClock.monotonicNs()
        let descriptors = Descriptors(store.current, log)
        warnOfSettings(store, log)
        let sockets = try NodeSockets(store, log)
        let admin = try AdminPort(on: sockets.admin, sockets.tls, store, log)
        Lifecycle.shared.noteStarting(log) { admin.startProgress }
        do throws(StartFailure) {
            return try Node(store, log, descriptors, sockets, admin, startedNs: startedNs)
        } catch {
            admin.stop()
            throw error
        }
    }

    private init(
        _ store: ConfigurationStore, _ log: Log, _ descriptors: Descriptors,
        _ sockets: NodeSockets, _ admin: AdminPort, startedNs: UInt64
    ) throws(StartFailure) {
        self.startedNs = startedNs
        self.log = log
        self.sockets = sockets
        self.admin = admin
        configuration = store.current
        let seeds = configuration.restore.isEmpty ? nil : try JoinList(configuration, sockets)
        try Restoration.run(
            configuration, filesMax: descriptors.tableFilesMax,
            joins: seeds.map { !$0.isFounder && !$0.isFirst } ?? false, log
        ) {
            admin.note(.restoring)
        }
        let isFirstStart = !FileSystem.exists(configuration.dataDirectory)
        try Self.refuseRemains(configuration)
        try Migration.refuseBesideOlderMembers(configuration, sockets)
        storage = try Self.openStorage(configuration, filesMax: descriptors.tableFilesMax, log)
        Self.logStart(configuration, log)
        KnownHosts.keep(in: configuration.dataDirectory, for: .shared, log)
        facts = NodeFacts(storage: storage)
        try Self.recover(storage, configuration, sockets, log)
        if isFirstStart { try Self.permitFounding(facts) }
        var past = try Self.readPast(facts, storage, log)
        let description = Self.describe(configuration, sockets, id: past.nodeID)
        admin.note(.joining)
        let grown: Topology?
        do throws(StartFailure) {
            grown = try Self.findGrownCluster(past, configuration, sockets, description, log)
            (topology, consensus) = try Self.findTopology(
                configuration, sockets, &past, facts, admin, log)
            number = try Self.findNumber(past, topology, configuration)
            try Self.refuseCopy(past, topology, description, configuration, sockets.tls)
            try Self.finishFlush(topology, facts, log)
            let resources = NodeResources(
                configuration: store, log: log, storage: storage, descriptors: descriptors,
                tls: sockets.tls, access: admin.access)
            let addresses = PeerAddresses(
                own: number, at: description.addresses, seeds: configuration.join.map(\.description)
            )
            services = try Self.makeServices(
                resources, past, topology, addresses, startedNs: startedNs)
        } catch {
            Self.abandon(storage, facts, past, log)
            throw error
        }
        backups = BackupKeeper(services, node: Int(number.rawValue))
        schedule = BackupSchedule(backups)
        snapshots = SnapshotKeeper(backups)
        services.snapshots.withLock { [snapshots] in $0 = snapshots }
        services.backups.withLock { [backups] in $0 = backups }
        watchSignals()
        admin.note(.startingShards)
        do throws(StartFailure) {
            try startShards(past, grown: grown)
            try checkFounding(description)
            try startPeers()
            try found(past)
            guard !Lifecycle.shared.isStopRequested else { throw .interruption }
            Self.awaitListening(services)
            FoundingCheck.awaitUsualAnswers(services)
            try startClients()
        } catch {
            stop()
            throw error
        }
        let doubts = configuration.doubts(topology, as: number)
        guard !doubts.isEmpty else { return }
        log.warn("configuration warning", ["reason": .text(doubts.joined(separator: "; "))])
    }

    /// Serves until SIGTERM, SIGINT or SHUTDOWN, then ends in order.
    public func run() {
        announce()
        schedule.start()
        snapshots.start()
        Lifecycle.shared.serve()
        schedule.stop()
        snapshots.stop()
        stop()
    }

    // MARK: Starting

    /// SIGHUP ends no server: it reloads the TLS certificates, as a change of their files does.
    private func watchSignals() {
        let log = log
        let (tls, workers) = (services.tls, services.workers)
        let loop = services.hosts[0].loop
        loop.perform {
            _ = SignalWatcher(.hangUp, loop: loop) {
                if tls.mode != .no, workers.submit({ tls.reload() }) { return }
                log.info("SIGHUP does not reload settings: change them with CONFIG SET", [:])
            }
            let poll = Timer(loop: loop) {
                if tls.mode != .no { _ = workers.submit { tls.poll() } }
            }
            poll.set(afterMs: 1000, repeatingEveryMs: 1000)
        }
    }

    private static func makeServices(
        _ resources: NodeResources, _ past: DirectoryHistory, _ topology: Topology,
        _ addresses: PeerAddresses, startedNs: UInt64
    ) throws(StartFailure) -> NodeServices {
        let (store, log) = (resources.configuration, resources.log)
        let (storage, descriptors) = (resources.storage, resources.descriptors)
        let count = store.current.shardCount(cores: HostFacts.processorCount)
        var hosts: [ShardHost] = []
        for index in 0..<count {
            do {
                let loop = try EventLoop(name: "shard-\(index)")
                loop.start()
                hosts.append(ShardHost(loop: loop))
            } catch {
                throw StartFailure(error.description)
            }
        }
        let now = Now(monotonicNs: startedNs, wallMs: SystemClock.wallMs())
        let services = NodeServices(
            resources, past: past, topology: topology, addresses: addresses, startedAt: now,
            hosts: hosts)
        let mailboxes = services.mailboxes
        store.onCheck { before, after in
            after.clientsMax == before.clientsMax ? nil : descriptors.refusal(of: after)
        }
        store.onCheck { [reachability = services.reachability] before, after in
            let topology = reachability.current.topology
            guard before.refusalOfPeers(in: topology) == nil else { return nil }
            return after.refusalOfPeers(in: topology).map {
                .conflict(name: "cluster-secret", reason: $0)
            }
        }
        let adopt: @Sendable (Configuration) -> Void = { configuration in
            log.configure(level: configuration.logLevel, format: configuration.logFormat)
            storage.setFreeBytesMin(UInt64(configuration.diskFloorBytes))
            descriptors.configure(configuration)
            for mailbox in mailboxes {
                mailbox.send(.call { $0.shard?.configure(configuration) })
            }
        }
        store.onChange(adopt)
        // The admin port has been open for a while.
        adopt(store.current)
        return services
    }

    /// - Parameter grown: a newer topology that a seed has sent.
    private func startShards(_ past: DirectoryHistory, grown: Topology?) throws(StartFailure) {
        let hints: [HintAccountRecord]
        let trees: FoundTrees
        let journals: FoundJournals
        let gaps: [PartitionName]
        let foundLogs: LogRecords?
        let foundIntents: [IntentRecord?]
        let foundBallots: BallotRecords?
        let promise: Preparation?
        let stampsUsedMs: UInt64
        let split = configuration.memorySplit

        do throws(StorageError) {
            (gaps, promise) = (try facts.gaps(), try facts.promise())
            (stampsUsedMs, foundLogs) = (try facts.stampsUsedMs(), try facts.logs())
            (foundIntents, foundBallots) = (try facts.intents(), try facts.ballots())
            try facts.dropUnfinishedCopies()
            hints = try HintReading.accounts(in: storage, topology.partitioning)
            journals = try FoundJournals(reading: storage, wasUnclean: past.wasUnclean)
            trees = try TreeReading.begin(
                in: storage, topology.partitioning, loops: services.shardCount,
                TreeLog.Format(topology.featureLevel))
        } catch {
            throw StartFailure(error.description)
        }
        guard let logs = foundLogs else {
            throw StartFailure(
                "a record of a partition log is corrupt: restore the node from a backup"
            )
        }
        guard let ballots = foundBallots else {
            throw StartFailure("a record of a proposal is corrupt: restore the node from a backup")
        }
        let intents = foundIntents.compactMap(\.self)
        guard intents.count == foundIntents.count else {
            throw StartFailure(
                "a record of a transaction is corrupt: restore the node from a backup")
        }
        var settings = ShardSettings(
            node: number, acknowledgesDurable: configuration.walSync == .always,
            cacheBytesMax: split.objectCache / services.shardCount,
            contextActorsMax: configuration.contextActorsMax,
            driftMsMax: UInt64(configuration.clockDriftMsMax),
            valueSizeMax: configuration.valueBytesMax, trustHorizonMs: past.life,
            epochCeilingMs: past.ceiling.currentMs, epochsUsedMs: past.epochsUsedMs)
        settings.stampsUsedMs = stampsUsedMs
        settings.collectionSizeMax = configuration.collectionBytesMax
        settings.pageStorage = services.pages
        settings.replySizeMax = configuration.replyBytesMax
        settings.mode = configuration.consistencyMode
        settings.shards = services.shardCount
        settings.treeBytesMax = split.trees / services.shardCount
        settings.storedBytes = Int(services.storage.statistics.tableFilesBytes)
        settings.confirmsEpoch = true
        settings.isDeclaredAlone = configuration.isFounding
        settings.waitsForClock = topology.activeMembers.count > 1
        let services = services
        let topology = topology
        let consensus = consensus
        // The first one last: what its control plane tells the shards, each of them has to hear.
        for (index, host) in services.hosts.enumerated().reversed() {
            let found = Shard.FoundState(
                hints: hints.filter { services.shard(of: $0.partition) == index }, trees: trees,
                logs: logs, intents: intents, ballots: ballots,
                gaps: gaps.filter { services.shard(of: $0) == index },
                journals: journals, holdsWrites: promise?.isOpen(at: topology) ?? false)
            settings.shard = index
            let settings = settings
            host.loop.perform {
                host.assumeIsolated { host in
                    host.start { host in
                        let shard = Shard(
                            loop: host.loop, services: services, topology: topology,
                            settings: settings, found)
                        if index == 0 {
                            shard.control = ControlShell(
                                shard, services, topology: topology, consensus: consensus,
                                promise: promise)
                        }
                        return shard
                    }
                }
            }
        }
        let housekeeping = Housekeeping(services, facts)
        services.hosts[0].loop.perform {
            services.hosts[0].assumeIsolated { host in
                guard let shard = host.shard else { return }
                housekeeping.start(on: shard)
                if let grown { shard.control?.receive(grown) }
            }
        }
    }

    private func startPeers() throws(StartFailure) {
        do throws(PlatformError) {
            peerListener = try accept(sockets.peers) { accepted in
                { $0.peers.accept(accepted, $0, $0.services) }
            }
            admin.serve(NodeAdmin(services, number: number, backups))
        } catch {
            throw StartFailure(error.description)
        }
    }

    private func startClients() throws(StartFailure) {
        do throws(PlatformError) {
            // What a client is answered goes by the members' time.
            services.clock.awaitSettled()
            let services = services
            let ports =
                sockets.clients.map { ($0, false) } + (sockets.sentinel.map { [($0, true)] } ?? [])
            for (socket, isSentinel) in ports {
                let listener = try accept(socket) { accepted in
                    guard let seat = services.seat(for: accepted) else { return nil }
                    return { $0.accept(accepted, seat, onSentinelPort: isSentinel) }
                }
                clientListeners.append(listener)
            }
            services.reachability.beginTakingClients()
        } catch {
            throw StartFailure(error.description)
        }
    }

    private func checkFounding(_ description: MemberDescription) throws(StartFailure) {
        let role: FoundingCheck.Role?
        do throws(StorageError) {
            if configuration.isFounding { try facts.store(provisionalRole: nil) }
            role = try facts.provisionalRole()
        } catch {
            throw StartFailure(error.description)
        }
        guard let role else { return }
        FoundingCheck.start(
            as: role, try JoinList(configuration, sockets).members,
            .init(description, configuration, sockets.tls), services)
    }

    /// Listens for members of another cluster before a new one serves.
    private func found(_ past: DirectoryHistory) throws(StartFailure) {
        let founding = services.founding
        do throws(StorageError) {
            if configuration.isFounding {
                try facts.endFounding()
                return try facts.store(foreignCluster: nil)
            }
            if let cluster = past.foreignCluster,
                topology.members.count == 1 || founding.doubt != nil
            {
                if let reason = founding.giveUp(for: cluster) { services.suspend(reason) }
                return
            }
            guard topology.members.count == 1, try facts.mayFound() else {
                return try facts.endFounding()
            }
            founding.wait()
            let endMs = SystemClock.monotonicNs() / 1_000_000 + Founding.patienceMs
            while SystemClock.monotonicNs() / 1_000_000 < endMs, !founding.isGivenUp {
                // The next start listens again.
                guard !Lifecycle.shared.isStopRequested else { return }
                Pause.milliseconds(20)
            }
            founding.end()
            try facts.endFounding()
        } catch {
            throw StartFailure(error.description)
        }
    }

    /// Deals the connections of `socket` out to the loops in turn, to do with them what `admit`
    /// returns: nil for those that are not served.
    private func accept(
        _ socket: ListeningSocket,
        _ admit: @escaping @Sendable (AcceptedSocket) -> (@Sendable (Shard) -> Void)?
    ) throws(PlatformError) -> Confined<TCPListener> {
        let services = services
        let loop = services.hosts[0].loop
        return try loop.perform { () throws(PlatformError) in
            var next = 0
            let listener = try TCPListener(socket, loop: loop) { accepted in
                guard let serve = admit(accepted) else { return }
                let mailbox = services.mailboxes[next]
                next = (next + 1) % services.shardCount
                mailbox.send(.call { host in host.shard.map { serve($0) } })
            }
            return Confined(listener, to: loop)
        }
    }

    private func announce() {
        let ms = (SystemClock.monotonicNs() - startedNs) / 1_000_000
        let clients = sockets.clients.map(\.address).map { $0.port == 0 ? $0.host : "\($0)" }
        log.info(
            "serving",
            [
                "node": .integer(Int(number.rawValue)), "id": .describing(services.nodeID),
                "cluster": .describing(topology.clusterID),
                "epoch": .integer(Int(topology.epoch)),
                "members": .integer(topology.members.count),
                "clients": .text(clients.joined(separator: ",")),
                "peers": .describing(sockets.peers.address),
                "admin": .describing(sockets.admin.address), "started_in_ms": .integer(Int(ms)),
            ])
        StandardOutput.write(
            "martlet \(Release.version) serves clients at \(sockets.clientAddress), peers at "
                + "\(sockets.peers.address), admins at \(sockets.admin.address) "
                + "(node \(services.nodeID), \(topology.members.count) "
                + "member\(topology.members.count == 1 ? "" : "s"), started in \(ms) ms)\n")
    }

    // MARK: Stopping

    /// The peer and admin ports stay open meanwhile: /ready has to say 503.
    private func drain() {
        let timeoutMs = UInt64(services.configuration.current.drainTimeoutMs)
        Lifecycle.shared.noteDraining(timeoutMs: timeoutMs)
        let usedMs = Handover(services: services, drainTimeoutMs: timeoutMs).run()
        for host in services.hosts {
            host.loop.perform { host.assumeIsolated { $0.shard?.clients.beginDrain() } }
        }
        for socket in sockets.clients { socket.removeFile() }
        for listener in clientListeners {
            services.hosts[0].loop.perform { listener.value.finish() }
        }
        if timeoutMs > usedMs { Drain(services: services, timeoutMs: timeoutMs - usedMs).run() }
    }

    private func stop() {
        services.reachability.stop()
        log.info("stopping", [:])
        drain()
        admin.stop()
        backups.shutdown()
        if let peerListener { services.hosts[0].loop.perform { peerListener.value.close() } }
        var horizonMs: UInt64 = 0
        for host in services.hosts {
            let (reachedMs, ownMs): (UInt64, UInt64) = host.loop.perform {
                host.assumeIsolated { host in
                    let plane = host.shard?.dataPlane
                    host.stop()
                    return (plane?.epochReachedMs ?? 0, plane?.horizonAtStopMs ?? 0)
                }
            }
            services.epochCeiling.note(reachedMs: reachedMs)
            horizonMs = max(horizonMs, ownMs)
        }
        for writer in services.lateWriters { writer.shutdown() }
        services.committer.shutdown()
        services.access.audit.close()
        services.workers.shutdown()
        services.storeSequences()
        services.sequenceWriter.shutdown()
        services.scriptWriter.shutdown()
        services.backgroundWorkers.shutdown()
        services.jobWorkers.shutdown()
        services.queryWorkers.shutdown()
        services.ingestWorker.shutdown()
        do throws(StorageError) {
            try waitForSpace()
            try facts.store(trustHorizonMs: horizonMs)
            try services.epochCeiling.end(facts)
            try ShutdownMarker.end(storage)
            for host in services.hosts { host.loop.stop() }
            try storage.closeInOrder()
        } catch {
            services.fail("failed to close the database: \(error)")
        }
        log.info("stopped", [:])
    }

    /// The last measurement may date from a compaction that has freed its space since, and RocksDB
    /// retries a flush that found no space only every five seconds.
    private func waitForSpace() throws(StorageError) {
        guard try storage.checkSpace() == .exhausted else { return }
        log.warn("waiting up to 10 s for disk space to record the clean shutdown", [:])
        for _ in 0..<100 {
            SystemClock.sleep(ms: 100)
            if try storage.checkSpace() < .exhausted { return }
        }
    }
}
