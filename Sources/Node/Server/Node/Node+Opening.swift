internal import MartletBuild
internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage

// What has to be in order before anything is served: addresses, data directory, cluster. Each
// failure is one line for the operator.

extension Node {
    static func logStart(_ configuration: Configuration, _ log: Log) {
        func shown(_ name: String) -> LogValue {
            .text(Setting.named(name)?.shown(in: configuration) ?? "")
        }
        let cores = HostFacts.processorCount
        log.info(
            "starting",
            [
                "version": .text(Release.version), "data_dir": .text(configuration.dataDirectory),
                "n": .integer(configuration.n), "r": shown("r"), "w": shown("w"),
                "wal_sync": shown("wal-sync"),
                "memory": .text(configuration.shownMemory), "zone": .text(configuration.zone),
                "region": .text(configuration.region),
                "shards": .integer(configuration.shardCount(cores: cores)),
                "cpus": .integer(cores), "commit": .text(Build.commit),
            ])
    }

    static func warnOfSettings(_ store: ConfigurationStore, _ log: Log) {
        let configuration = store.current
        let memory =
            ControlGroup.own.memoryBytesMax.flatMap {
                configuration.memoryWarning(within: $0, of: "the cgroup's limit")
            }
            ?? configuration.memoryWarning(
                within: HostFacts.memoryBytes, of: "the machine's memory")
        let level = configuration.featureLevel.flatMap {
            $0 < FeatureLevel.lowest.rawValue
                ? "'feature-level' \($0) is no longer supported, and means \(FeatureLevel.lowest)"
                : nil
        }
        for warning in store.warnings + [memory, level].compactMap(\.self) {
            log.warn(warning, [:])
        }
    }

    static func openStorage(
        _ configuration: Configuration, filesMax: Int, _ log: Log
    ) throws(StartFailure) -> RocksDBStorage {
        let isRecovering = configuration.recovery.isWanted
        let options = storageOptions(configuration, filesMax: filesMax)
        // Reading the log anew takes a processor for a while, and RocksDB's own threads, for
        // flushes and compactions, begin here too: on a machine with other nodes or services,
        // these wait for neither.
        do throws(StorageError) {
            return try BackgroundThread.run(name: "storage-open") {
                () throws(StorageError) in
                try Recovery.open(options, isWanted: isRecovering, log)
            }
        } catch {
            throw StartFailure(error.description)
        }
    }

    static func storageOptions(_ configuration: Configuration, filesMax: Int) -> StorageOptions {
        let split = configuration.memorySplit
        var options = StorageOptions(directory: configuration.dataDirectory)
        options.blockCacheBytes = split.blockCache
        options.memtableBytes = split.memtables
        options.backgroundThreads = configuration.backgroundThreadCount(
            cores: HostFacts.processorCount)
        options.openFilesMax = filesMax
        options.freeBytesMin = UInt64(configuration.diskFloorBytes)
        switch configuration.compression {
        case .none: options.compression = .none
        case .lz4: options.compression = .lz4
        case .zstd: options.compression = .zstd
        }
        return options
    }

    static func describe(
        _ configuration: Configuration, _ sockets: NodeSockets, id: UniqueID
    ) -> MemberDescription {
        MemberDescription(
            id: id, addresses: sockets.advertised,
            zone: configuration.zone, weight: configuration.weight, site: configuration.site)
    }

    static func findTopology(
        _ configuration: Configuration, _ sockets: NodeSockets, _ past: inout DirectoryHistory,
        _ facts: NodeFacts, _ admin: AdminPort, _ log: Log
    ) throws(StartFailure) -> (Topology, RaftStored) {
        if let stored = past.topology {
            if let reason = configuration.refusalOfPeers(in: stored) {
                throw StartFailure(reason, isInSettings: true)
            }
            if let consensus = past.consensus { return (stored, consensus) }
            let error = StorageError.corrupt(
                reason:
                    "\(configuration.dataDirectory): this node's Raft state is lost: start it "
                    + "with an empty data-dir to join as a new member")
            throw StartFailure(error.description)
        }
        let description = describe(configuration, sockets, id: past.nodeID)
        if let defect = description.defect { throw StartFailure(defect) }
        try refuseOrphanedData(facts, configuration)
        let seeds = try JoinList(configuration, sockets)
        var (joined, provisionalRole) = (Topology?.none, FoundingCheck.Role?.none)
        if !seeds.isFounder {
            if let reason = configuration.refusalOfPeers(users: UserRecords()) {
                throw StartFailure(reason, isInSettings: true)
            }
            // A directory that existed may be a volume whose content was lost.
            let rule: Joining.FoundingRule =
                !seeds.isFirst || configuration.isWitness
                ? .never : try mayFound(facts) ? .ifNoMemberRuns : .ifAllAreNew
            let admittance = Admittance(
                configuration: configuration, sockets: sockets, seeds: seeds,
                description: description, life: past.life, log: log
            ) { admin.note(.waitingToJoin(reason: $0)) }
            switch try admittance.run(founding: rule, isRestored: isRestored(facts)) {
            case .noCluster: provisionalRole = rule == .ifNoMemberRuns ? .founder : nil
            case .joined(let topology):
                (joined, provisionalRole) = (topology, .joiner)
            case .recognized(let member, let topology):
                return (topology, try resume(as: member, topology, &past, facts, log))
            }
        }
        let topology: Topology
        let consensus: RaftStored
        if let joined {
            (topology, consensus) = (joined, .empty)
        } else {
            try configuration.checkMayFound()
            try permitFounding(facts)
            topology = try founded(by: description, configuration, facts)
            consensus = RaftStored(
                agreedOn: topology, voters: topology.members.map(\.number))
        }
        do throws(StorageError) {
            try facts.store(provisionalRole: provisionalRole)
            try facts.begin(topology, consensus)
        } catch {
            throw StartFailure(error.description)
        }
        log.info(
            joined == nil ? "bootstrapped a new cluster" : "joined a cluster",
            [
                "cluster": .describing(topology.clusterID), "n": .integer(topology.n),
                "partitions": .integer(topology.partitioning.count),
                "members": .integer(topology.members.count),
                "feature_level": .integer(Int(topology.featureLevel.rawValue)),
            ])
        return (topology, consensus)
    }

    /// The topology of a new cluster, which may go on with a backup's data.
    private static func founded(
        by description: MemberDescription, _ configuration: Configuration, _ facts: NodeFacts
    ) throws(StartFailure) -> Topology {
        var random = SeededRandom.fromSystem()
        let clusterID = UniqueID(using: &random)
        let (n, partitions) = (configuration.n, configuration.partitions)
        let level = configuration.foundingLevel
        let before: Topology?
        do throws(StorageError) {
            before = try facts.restoredTopology()
        } catch {
            throw StartFailure(error.description)
        }
        guard let before else {
            return .founded(
                by: description, clusterID: clusterID, n: n, partitions: partitions,
                featureLevel: level)
        }
        if let defect = before.keyspaces.defect(n: n) {
            throw StartFailure("the backup is incompatible with 'n' = \(n): \(defect)")
        }
        return .founded(
            by: description, clusterID: clusterID, n: n, partitions: partitions,
            featureLevel: level, after: before)
    }

    private static func refuseOrphanedData(
        _ facts: NodeFacts, _ configuration: Configuration
    ) throws(StartFailure) {
        // What is left of a node that was alone may found its cluster anew.
        guard !configuration.recovery.isWanted || !configuration.isFounding else { return }
        let holdsData: Bool
        do throws(StorageError) {
            let isRestored = try facts.restoredTopology() != nil
            holdsData = isRestored ? false : try facts.holdsData()
        } catch {
            throw StartFailure(error.description)
        }
        guard holdsData else { return }
        throw StartFailure(
            "\(configuration.dataDirectory): contains data but no cluster identity: give the node "
                + "an empty data-dir")
    }

    /// An empty directory is a fresh volume, but one with RocksDB's identity file and no database
    /// has lost its data.
    static func refuseRemains(_ configuration: Configuration) throws(StartFailure) {
        let path = configuration.dataDirectory
        guard configuration.join.isEmpty, !configuration.isFounding,
            FileSystem.exists(path + "/IDENTITY"), !RocksDBStorage.isThere(in: path)
        else { return }
        throw StartFailure(
            "\(path): has the remains of a database, but no cluster metadata: if its content was "
                + "lost, start the node with 'join' and 'recover yes'; to bootstrap a new "
                + "cluster, empty the directory, or start once with 'found yes'")
    }

    private static func isRestored(_ facts: NodeFacts) throws(StartFailure) -> Bool {
        do throws(StorageError) { return try facts.restoredTopology() != nil } catch {
            throw StartFailure(error.description)
        }
    }

    private static func mayFound(_ facts: NodeFacts) throws(StartFailure) -> Bool {
        do throws(StorageError) {
            return try facts.mayFound()
        } catch {
            throw StartFailure(error.description)
        }
    }

    static func permitFounding(_ facts: NodeFacts) throws(StartFailure) {
        do throws(StorageError) {
            try facts.permitFounding()
        } catch {
            throw StartFailure(error.description)
        }
    }

    static func findNumber(
        _ past: DirectoryHistory, _ topology: Topology, _ configuration: Configuration
    ) throws(StartFailure) -> NodeNumber {
        if let member = topology.member(id: past.nodeID) {
            guard let reason = topology.reasonToEnd(of: member.number) else {
                return member.number
            }
            throw StartFailure("\(configuration.dataDirectory): \(reason)")
        }
        throw StartFailure(
            "\(configuration.dataDirectory): this node was removed from its cluster; start it "
                + "with an empty data-dir to join as a new member")
    }

    /// The last run may have ended between hearing of a flush and dropping what it covers.
    static func finishFlush(
        _ topology: Topology, _ facts: NodeFacts, _ log: Log
    ) throws(StartFailure) {
        do throws(StorageError) {
            guard try facts.finishFlush(topology.partitioning) else { return }
        } catch {
            throw StartFailure(error.description)
        }
        log.info("completed a flush that the previous run had started", [:])
    }

    static func readPast(
        _ facts: NodeFacts, _ storage: RocksDBStorage, _ log: Log
    ) throws(StartFailure) -> DirectoryHistory {
        let past: DirectoryHistory
        do throws(StorageError) {
            past = try DirectoryHistory(facts, storage, now: SystemClock.now())
        } catch {
            storage.close()
            throw StartFailure(error.description)
        }
        if past.isDoubtful, !storage.isRecovered {
            log.warn(
                "the data directory was copied or restored: this node serves and votes once its "
                    + "data has been compared with the other replicas", [:])
        }
        if past.wasUnclean {
            log.warn(
                "recovered after an unclean shutdown",
                ["unclean_starts": .integer(Int(clamping: past.uncleanStarts))])
        } else if past.topology != nil {
            log.info("opened the data directory after a clean shutdown", [:])
        } else {
            log.info("the data directory is new", ["id": .describing(past.nodeID)])
        }
        return past
    }

    /// Ends a start that has failed before anything was served: the next one must not take it for a
    /// crash.
    static func abandon(
        _ storage: RocksDBStorage, _ facts: NodeFacts, _ past: DirectoryHistory, _ log: Log
    ) {
        do throws(StorageError) {
            try facts.store(trustHorizonMs: past.life)
            try ShutdownMarker.end(storage)
            try storage.closeInOrder()
        } catch {
            log.error("failed to close the database", ["reason": .describing(error)])
            storage.close()
        }
    }
}

extension Configuration {
    var foundingLevel: FeatureLevel {
        featureLevel.map { max(FeatureLevel(rawValue: UInt8($0)), .lowest) } ?? .highest
    }
}
