internal import MartletAntiEntropy
internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords
internal import MartletSearch
internal import MartletSessions

/// Starts and ends of nodes.
extension Cluster {
    /// Starts a node on what its disk holds. One without a topology waits to join, and one that
    /// knows that it was removed ends at once.
    func start(_ index: Int) {
        guard !self[index].isRunning, !self[index].isRetired,
            let topology = self[index].disk.facts.topology,
            topology.member(id: self[index].description.id) != nil
        else { return }
        var facts = self[index].disk.facts
        // An older build refuses the directory, and the operator starts the newer one.
        self[index].highestLevel = max(self[index].highestLevel, facts.directoryLevel)
        self[index].servedLevel = topology.featureLevel
        let horizonMs = horizonMs(index, after: facts)
        facts.trustHorizonMs = horizonMs
        // What was put back, or copied, may lack votes and entries that it has confirmed.
        if facts.isRestored {
            facts.consensus.doubt()
            self[index].disk.openGaps(topology)
        }
        facts.isRestored = false
        self[index].disk.facts = facts
        var settings = ShardSettings(
            node: self[index].number, acknowledgesDurable: options.acknowledgesDurable,
            cacheBytesMax: options.cacheBytesMax, contextActorsMax: options.contextActorsMax,
            driftMsMax: options.driftMsMax, trustHorizonMs: horizonMs,
            epochsUsedMs: facts.epochCeilingMs)
        settings.stampsUsedMs = self[index].disk.stampsUsedMs
        // So few that keys share them.
        settings.promiseSlots = 32
        (settings.mode, settings.reportsProposals) = (options.mode, true)
        settings.pageStorage = options.usesPages ? self[index].pages : nil
        settings.requestTimeoutMs = options.consistency.timeoutMs
        settings.stallMs = options.consistency.stallMs
        settings.hintBytesMax = options.hintBytesMax
        settings.hintAgeMsMax = options.hintAgeMsMax
        settings.purgeRestNs = UInt64(options.purgeRestMs) * 1_000_000
        settings.inFlightMax = options.inFlightMax
        settings.parkedMax = options.parkedMax
        settings.valueSizeMax = options.valueSizeMax
        if let size = options.plainStringSizeMax { settings.plainStringSizeMax = size }
        options.bounds.apply(to: &settings)
        settings.confirmsEpoch = options.confirmsEpoch
        settings.waitsForClock = options.confirmsEpoch && topology.activeMembers.count > 1
        if injected(.trustsOwnClock) { settings.waitsForClock = false }
        if injected(.servesUnconfirmed) { settings.waitsForClock = false }
        settings.shards = self[index].shards
        let states = self[index].disk.scan(
            JournalScan.family, from: JournalKey.statesStart, to: JournalKey.statesEnd, .unlimited)
        let journals = FoundJournals(
            states.records, isDamaged: false, wasUnclean: self[index].wasUnclean,
            boot: self[index].boot)
        let indexes = NodeIndexes(SimulatedIndexes(machine: self[index]), limits: options.queries)
        let shards = (0..<self[index].shards).map { shard in
            settings.shard = shard
            var plane = DataPlane(
                settings: settings, topology: topology, journals: journals,
                indexer: ShardIndexes(indexes, topology, shard: shard, of: settings.shards))
            plane.admission.waitNsMax = UInt64(options.waitMsMax) * 1_000_000
            return Process.Shard(
                plane: plane, topology: topology, rules: rules(of: topology),
                pass: Pass())
        }
        for shard in shards { shard.cells = self[index].disk.intactCells }
        self[index].life += 1
        epochs.note(topology, atNs: timeNs)
        recover(index, topology)
        self[index].process = Process(
            shards: shards, indexes: indexes,
            control: ControlPlane(
                id: self[index].description.id, topology: topology, consensus: facts.consensus,
                promise: facts.promise, seed: random.next(), settings: options.control),
            detector: FailureDetector(
                node: self[index].number, incarnation: machineNow(index).wallMs,
                seed: random.next()),
            clock: CommonClock(
                node: self[index].number, members: topology.activeMembers.map(\.number),
                boundMs: options.driftMsMax, now: machineNow(index),
                rememberedNs: self[index].clockMarkNs),
            book: mail.book(index, topology))
        self[index].process?.control.build = NodeBuild(
            levels: .initial...self[index].highestLevel, directoryLevel: facts.directoryLevel)
        self[index].process?.sessions.start(
            on: index, of: self, wasUnclean: exchange(&self[index].wasUnclean, with: true))
        agreement.noteStart(of: index, facts.consensus)
        if facts.promise?.isOpen(at: topology) ?? false { governance.holdWrites(true, at: index) }
        governance.control(.ticked, at: index)
        governance.tickDetector(index)
        tellOfDisk(index)
        if nodes.contains(where: { $0.fullSinceNs != nil }) { announceSpace(to: index) }

        mix(UInt64(index))
        observer?(.started(node: index))
        for other in nodes.indices.map({ $0 + 1 }) {
            if other != index, !mail.areConnected(index, other) { mail.refuse(index, other) }
            mail.open(index, other)
        }
    }

    /// Tells each shard what the disk has for it.
    private func tellOfDisk(_ index: Int) {
        let (shards, sharding) = (shardCount(index), sharding(of: index))
        let trees = self[index].disk.findTrees(sharding)
        let logs = LogRecords(
            self[index].disk.scan(
                .meta, from: LogRecords.keysStart, to: LogRecords.keysEnd, .unlimited
            ).records)
        let intents = self[index].disk.intents
        let ballots = self[index].disk.ballots
        if ballots == nil { violations.append("the records of ballots cannot be read") }
        if logs == nil { violations.append("the records of the logs cannot be read") }
        for shard in 0..<shards {
            let accounts = self[index].disk.hintAccounts(shard: shard, of: sharding)
            post(.hintsFound(accounts), to: index, shard: shard)
            post(.treesFound(trees), to: index, shard: shard)
            if let logs, !logs.isEmpty { post(.logsFound(logs), to: index, shard: shard) }
            if !intents.isEmpty { post(.intentsFound(intents), to: index, shard: shard) }
            if let ballots { post(.ballotsFound(ballots), to: index, shard: shard) }
            let gaps = self[index].disk.gaps.filter { sharding.shard(of: $0) == shard }
            if !gaps.isEmpty {
                self[index].wasFoundRolledBack = true
                post(.unverifiedFound(gaps), to: index, shard: shard)
            }
        }
    }

    /// Tells a node which disks are below their floor. Those of odd nodes have no space at all.
    func announceSpace(to index: Int) {
        let low = nodes.filter { $0.fullSinceNs != nil && $0.index != index }.map(\.number)
        let peers = FullPeers(low: low, exhausted: low.filter { $0.rawValue % 2 == 1 })
        let isLow = self[index].fullSinceNs != nil
        for shard in 0..<shardCount(index) {
            post(
                .spaceChanged(isLow: isLow, isExhausted: isLow && index % 2 == 1), to: index,
                shard: shard)
            if options.announcesSpace { post(.fullPeersChanged(peers), to: index, shard: shard) }
        }
    }

    /// Tells all nodes who is catching up, if that has changed for this one.
    func announceCatchUp(of index: Int) {
        guard options.comparesTrees, let process = self[index].process else { return }
        let isCatchingUp = process.shards.contains { $0.plane.readCatchUp().isCatchingUp }
        guard exchange(&process.isCatchingUp, with: isCatchingUp) != isCatchingUp else { return }
        trace.note(.control, self[index].name, isCatchingUp ? "is catching up" : "has caught up")
        let all = nodes.filter { $0.process?.isCatchingUp == true }.map(\.number)
        for node in nodes {
            for shard in 0..<shardCount(node.index) {
                post(.catchingUpChanged(all), to: node.index, shard: shard)
            }
        }
    }

    private func recover(_ index: Int, _ topology: Topology) {
        // Recovery writes what it found in the log to table files, and syncs those.
        _ = self[index].disk.sync(.max)
        self[index].disk.dropUnfinishedCopies()
        guard self[index].disk.finishFlush(topology.partitioning) else { return }
        for shard in 0..<shardCount(index) {
            observer?(
                .flushed(node: index, shard: shard, stamp: topology.flushStamp, servedNs: 0))
        }
    }

    /// The process ends at once. With `losesPower`, so does the page cache; chance decides how much
    /// of the log had reached the disk all the same.
    func crash(_ index: Int, losesPower: Bool) {
        guard self[index].isRunning else { return }
        end(index)
        if losesPower {
            self[index].clockMarkNs = nil
            self[index].boot += 1
            let survivors = Int.random(in: 0...self[index].disk.unsynced.count, using: &random)
            let lost = self[index].disk.losePower(survivors: profile.syncMs == 0 ? 0 : survivors)
            for key in lost { observer?(.damaged(node: index, key, .powerLoss)) }
        }
    }

    /// Stops in order: what was stored is written and synced, and the marker says so.
    func stop(_ index: Int) {
        guard self[index].isRunning else { return }
        writeBatches(index)
        _ = self[index].disk.sync(.max)
        self[index].disk.facts.trustHorizonMs = trustHorizonMs(index)
        // Without a drain, this is a crash for the clients' transactions.
        self[index].wasUnclean =
            self[index].process?.sessions.hosts.contains { !$0.desk.allSessions.isEmpty } ?? false
        end(index)
    }

    /// Stops as the server does on SIGTERM: clients' commands finish, and then peers are told to
    /// stop using the node. Time passes meanwhile.
    func drainAndStop(_ index: Int) {
        guard let process = self[index].process else { return }
        let hosts = process.sessions.hosts
        var remainders = hosts.map { _ in ClientDesk.DrainRemainder?.none }
        func drain(until isDone: (ClientDesk.DrainRemainder) -> Bool) -> Bool {
            wait(msMax: 1000, stepMs: UInt64(ClientDesk.drainTickMs)) {
                guard self[index].process === process else { return true }
                outages.note(.down(index), atNs: timeNs)
                for (loop, host) in hosts.enumerated() {
                    host.post { remainders[loop] = host.desk.drainTicked() }
                }
                return remainders.allSatisfy { $0.map(isDone) ?? false }
            }
        }
        for host in hosts { host.post { host.desk.beginDrain() } }
        _ = drain { $0.busyCount == 0 }
        guard self[index].process === process else { return }
        for shard in hosts.indices { post(.leaving, to: index, shard: shard) }
        for peer in members where mail.areConnected(index, peer.index) {
            for shard in 0..<shardCount(peer.index) {
                post(.peerDraining(self[index].number), to: peer.index, shard: shard)
            }
        }
        let isDrained = drain {
            $0.openCount == 0 && !process.shards.contains(where: \.plane.isCoordinating)
        }
        guard self[index].process === process else { return }
        stop(index)
        if isDrained { self[index].wasUnclean = false }
    }

    /// Replaces the program by a build of this level, and restarts the node if it runs.
    func install(_ level: FeatureLevel, on index: Int) {
        let wasRunning = self[index].isRunning
        stop(index)
        // A joining node has no `Process` yet, but the program that sent its request ends here, and
        // the response is lost with that program's connection.
        if self[index].disk.facts.topology == nil {
            for other in nodes where other.index != index {
                network.breakConnections(index, other.index)
            }
        }
        self[index].highestLevel = level
        trace.note(.control, self[index].name, "gets a build of level \(level)")
        if wasRunning { start(index) }
    }

    /// A stopped node's disk is as it was at an earlier moment. What it had taken since is
    /// gone, and the file system tells the next start that it is another directory.
    func putBack(_ index: Int, to earlier: Disk) {
        guard !self[index].isRunning else { return }
        let lost = self[index].disk.keysLost(to: earlier, of: self[index].number)
        let revived = earlier.keys.filter {
            graves[$0] != nil && self[index].disk.records[$0] == nil && replicas(of: $0) == [index]
        }
        let hintsLost = self[index].disk.hintsThatDiffer(from: earlier)
        self[index].disk = earlier
        self[index].disk.facts.isRestored = true
        self[index].restoresNs.append(timeNs)
        for key in lost + revived { observer?(.damaged(node: index, key, .putBack)) }
        for key in hintsLost { observer?(.damaged(node: index, key, .hintPutBack)) }
    }

    /// A stopped node's directory is empty when it comes back as the member that it was.
    func wipe(_ index: Int) { putBack(index, to: self[index].disk.wiped) }

    /// One step of a process's work is about to be made; false if the process has ended instead.
    func step(_ index: Int) -> Bool {
        guard self[index].isRunning else { return false }
        guard var fuse = self[index].fuse else { return true }
        fuse.steps -= 1
        self[index].fuse = fuse
        guard fuse.steps < 0 else { return true }
        crash(index, losesPower: fuse.losesPower)
        return false
    }

    /// - Parameter target: to whom the node has said it, if it was said.
    func spring(_ trap: Machine.Trap, at index: Int, towards target: Int? = nil) {
        guard let place = self[index].traps.firstIndex(of: trap) else { return }
        self[index].traps.remove(at: place)
        observer?(.trapped(node: index, trap, target: target))
    }

    /// The process stands still: time passes, messages come in, and nothing is done.
    func pause(_ index: Int) {
        if self[index].isRunning { self[index].isPaused = true }
    }

    func resume(_ index: Int) {
        guard self[index].isPaused else { return }
        self[index].isPaused = false
        observer?(.resumed(node: index))
        let waiting = self[index].waiting
        self[index].waiting = []
        for happening in waiting { plan(happening) }
    }

    private func end(_ index: Int) {
        if let counters = self[index].process?.shards.map(\.plane.counters) {
            pastCounters += counters
        }
        pastElections += elections(of: index)
        // The server promises a ceiling before it gives epochs out; this is the lowest one.
        let ceilingMs = max(self[index].disk.facts.epochCeilingMs, epochReachedMs(index))
        self[index].disk.facts.epochCeilingMs = ceilingMs
        if let clock = self[index].process?.clock, clock.isShared, clock.members.count > 1 {
            self[index].clockMarkNs = clock.offsetNs
        }
        // What is on its way to the disk is there as a whole, or not at all.
        if let write = self[index].process?.persisting {
            if random.oneIn(2) {
                governance.persist(write, index)
            } else {
                agreement.noteLoss(of: write)
            }
        }
        if self[index].process?.raising != nil, random.oneIn(2) { governance.finishRaising(index) }
        for host in self[index].process?.sessions.hosts ?? [] { host.breakConnections() }
        self[index].process = nil
        outages.note(self[index].isRetired ? .retired(index) : .down(index), atNs: timeNs)
        absences.noteEnd(of: index, atNs: timeNs)
        self[index].fuse = nil
        self[index].stall = nil
        self[index].traps = []
        resume(index)
        for number in clients.lose(at: index) { observer?(.lost(number)) }
        mix(UInt64(index))
        observer?(.ended(node: index))
        for other in nodes.indices.map({ $0 + 1 }) where other != index {
            network.breakConnections(of: index, with: other, lastWordsArrive: random.oneIn(2))
            mail.close(index, other)
        }
    }

    private func rules(of topology: Topology) -> ConsistencyRules {
        ConsistencyRules(settings: options.consistency, topology: topology)
    }

    /// A shard serves by another topology from now on.
    func follow(_ topology: Topology, _ index: Int, _ shard: Int) {
        guard topology.epoch > self[index].process?.shards[shard].topology.epoch ?? .max else {
            return
        }
        ledger.noteFlush(topology.flushStamp)
        epochs.note(topology, atNs: timeNs)
        self[index].process?.shards[shard].topology = topology
        self[index].process?.shards[shard].rules = rules(of: topology)
        self[index].process?.sessions.hosts[shard].desk.follow(rules(of: topology))
    }

    /// No actor of an earlier run is continued, whatever the disk says about it.
    private func horizonMs(_ index: Int, after facts: Disk.Facts) -> UInt64 {
        if injected(.continuesLife), facts.isRestored { return facts.trustHorizonMs }
        return Incarnation.begin(
            wallMs: now(index).wallMs, usedMs: max(facts.trustHorizonMs, facts.epochCeilingMs),
            using: &random)
    }

    func epochReachedMs(_ index: Int) -> UInt64 {
        self[index].process?.shards.map(\.plane.epochReachedMs).max() ?? 0
    }

    private func trustHorizonMs(_ index: Int) -> UInt64 {
        self[index].process?.shards.map(\.plane.horizonAtStopMs).max() ?? 0
    }
}

extension ClusterOptions.Bounds {
    fileprivate func apply(to settings: inout ShardSettings) {
        if let bytes = writeBytes { settings.writeBytesMax = bytes }
        if let bytes = parkedBytes { settings.parkedBytesMax = bytes }
        if let count = lingering { settings.lingeringMax = count }
        if let count = siblings { settings.siblingsMax = count }
        if let count = tokenExceptions { settings.tokenExceptionsMax = count }
        if let bytes = streamBytes {
            (settings.streamBytes, settings.streamFileBytes) = (bytes, 2 * bytes)
        }
        if streamsRefills {
            (settings.exchangeThresholds.streamKeys, settings.verifiedStreamFactor) = (1, 1)
        }
        if locatesKeys { settings.exchangeThresholds.leafKeys = 0 }
        if let ms = expiryGraceMs { settings.expiryGraceMs = ms }
        settings.expiryRetryMsMax = 300
        settings.guessesWildly = guessesWildly
        if refinesTrees {
            settings.treeBytesMax = .max
            settings.leafKeysMax = 0
            settings.countedMax = 1
        }
        if let inlineCells {
            settings.inlineCellsMax = inlineCells
            settings.replacedActorsMax = 1
            settings.replyPartSize = inlineCells << 7
            settings.pageLimits.leafCountMax = inlineCells + 1
            settings.pageLimits.branchesMax = inlineCells + 2
            settings.pageLimits.residentSizeMax = inlineCells << 11
            settings.pageLimits.stepSize = inlineCells << 6
        }
        if let bytes = stepBytes { settings.pageLimits.stepSize = bytes }
        if let bytes = recordBytes { settings.recordSizeMax = bytes }
        if let bytes = loopBytes { settings.loopSizeMax = bytes }
        if let count = endings { settings.endingsMax = count }
        if let bytes = heavyWork {
            settings.heavyWork.sizeMin = 0
            settings.heavyWork.workMin = 1
            settings.heavyWork.passMax = bytes
            settings.heavyWork.lastMin = bytes / 4
            settings.heavyWork.leastOfOne = bytes / 8
        }
    }
}
