internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP

/// What comes to the nodes' loops: see `NodeLoop`.
extension Cluster {
    func loop(_ process: Process, _ index: Int, _ shard: Int) -> NodeLoop {
        NodeLoop(
            cluster: self, process: process, index: index, shard: shard,
            state: process.shards[shard])
    }

    /// Hands an event to a shard's loop, which takes it in its next pass.
    func post(_ event: ShardEvent, to index: Int, shard: Int) {
        post(.event(event), to: index, shard: shard)
    }

    func post(_ input: LoopInput, to index: Int, shard: Int) {
        guard let process = self[index].process else { return }
        process.shards[shard].inbox.append(input)
        planPass(index, shard)
    }

    func planPass(_ index: Int, _ shard: Int) {
        let machine = self[index]
        guard let state = machine.process?.shards[shard], state.passPlannedNs == nil else { return }
        state.passPlannedNs = timeNs
        let place = LoopID(node: index, life: machine.life, shard: shard)
        let leastMs = machine.passMsMin
        let delayNs = random.durationNs(upToMs: profile.passMs + leastMs)
        plan(.pass(place), inNs: UInt64(leastMs) * 1_000_000 + delayNs)
    }

    /// One pass of a loop.
    func runPass(_ place: LoopID) {
        guard isAlive(place), let process = self[place.node].process else { return }
        let state = process.shards[place.shard]
        let sinceNs = state.passPlannedNs ?? timeNs
        state.passPlannedNs = nil
        // One that stands still comes to it after its pass.
        guard state.passNow == nil else { return }
        let now = now(place.node)
        state.passNow = now
        state.clockReadNs = timeNs
        state.plane.notePass(ns: timeNs - sinceNs, now: now)
        state.queuePass()
        loop(process, place.node, place.shard).goOn()
    }

    /// A loop that has stood still goes on.
    func endStall(_ place: LoopID) {
        guard isAlive(place), let process = self[place.node].process,
            process.shards[place.shard].isStalled
        else { return }
        process.shards[place.shard].isStalled = false
        observer?(.resumed(node: place.node))
        loop(process, place.node, place.shard).goOn()
    }

    /// All of a node's loops go on, and none will stand still.
    func endStalls(_ index: Int) {
        self[index].stall = nil
        for shard in 0..<shardCount(index) {
            endStall(LoopID(node: index, life: self[index].life, shard: shard))
        }
    }

    /// Sets the shard's timer to when its data plane wants to be woken.
    func setTimer(_ place: LoopID) {
        guard let process = self[place.node].process else { return }
        let wakeNs = process.shards[place.shard].plane.readNextWakeNs()
        guard wakeNs != process.shards[place.shard].wakeNs else { return }
        process.shards[place.shard].wakeNs = wakeNs
        let nowNs = now(place.node).monotonicNs
        guard wakeNs < .max else { return }
        plan(.wake(place, atNs: wakeNs), inNs: max(wakeNs, nowNs + 1) - nowNs)
    }

    func wake(_ place: LoopID, _ timeNs: UInt64) {
        guard isAlive(place), self[place.node].process?.shards[place.shard].wakeNs == timeNs
        else { return }
        self[place.node].process?.shards[place.shard].wakeNs = .max
        post(.ticked, to: place.node, shard: place.shard)
    }

    /// The worker has written what has come so far; the loop hears of it in a later pass.
    func writeLate(_ place: LoopID) {
        guard isAlive(place), let process = self[place.node].process else { return }
        process.shards[place.shard].isWritingLate = false
        while !self[place.node].isDiskHeld,
            let next = process.unwritten.firstIndex(where: { $0.shard == place.shard })
        {
            guard step(place.node) else { return }
            if self[place.node].isDiskFailing { return crash(place.node, losesPower: false) }
            let batch = process.unwritten.remove(at: next)
            self[place.node].disk.write(batch)
            post(.written(batch.number), to: place.node, shard: place.shard)
        }
    }

    /// A disk that has hung completes what it was given.
    func releaseDisk(_ index: Int) {
        guard exchange(&self[index].isDiskHeld, with: false), let process = self[index].process
        else { return }
        for shard in process.shards.indices {
            process.shards[shard].isWritingLate = true
            plan(.writtenLate(LoopID(node: index, life: self[index].life, shard: shard)))
        }
        syncIfWanted(process, index)
    }

    /// Writes the batches that wait for the test, as a pass does at its end.
    func writeBatches(_ index: Int) {
        while let process = self[index].process, let batch = process.unwritten.first {
            loop(process, index, batch.shard).writeNext()
            loop(process, index, batch.shard).goOn()
        }
    }

    func syncIfWanted(_ process: Process, _ index: Int) {
        let isWanted = process.shards.contains { $0.wantsSync || $0.pass.wantsSync }
        if options.acknowledgesDurable || isWanted, !self[index].isDiskHeld { sync(index) }
    }

    /// Starts an fsync for all that is written, unless one is under way.
    func sync(_ index: Int) {
        let batches = self[index].disk.unsynced.count
        guard self[index].process?.isSyncing == false, batches > 0 else { return }
        self[index].process?.isSyncing = true
        for shard in 0..<shardCount(index) {
            _ = self[index].process?.shards[shard].pass.beginSync()
        }
        plan(
            .synced(node: index, life: self[index].life, batches: batches),
            inNs: random.durationNs(upToMs: profile.syncMs * self[index].diskSlowness) + self[index]
                .syncDelayMs * 1_000_000)
    }

    func synced(_ index: Int, _ count: Int) {
        guard step(index) else { return }
        // What the page cache holds after a failed sync cannot be trusted.
        if self[index].isDiskFailing { return crash(index, losesPower: true) }
        self[index].process?.isSyncing = false
        for batch in self[index].disk.sync(count) {
            post(.durable(batch.number), to: index, shard: batch.shard)
        }
        if let process = self[index].process { syncIfWanted(process, index) }
        governance.checkAdoption(index)
    }
}
