internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

extension BackupTask {
    /// The attempts go on for long enough to outlast a script and a failover.
    private static let cutsMax = 10
    private static let slowAttemptsMax = 3
    private static let cuttingNsMax: UInt64 = 20_000_000_000
    /// After a failed attempt, writes run for this many times as long as it has paused them.
    private static let restFactor: UInt64 = 8
    /// The longest response of a member that takes part. Writes pause for three or four of them.
    private static let (responseMsMax, quickResponseMsMax): (UInt64, UInt64) = (300, 100)
    private static let cutTimeoutMs: UInt64 = 10_000
    /// Without writes, nothing else shows that the disk hangs.
    private static let flushNsMax: UInt64 = 120_000_000_000
    /// Snapshots share a WAL, so they flush only to bound what a restore replays into its memory.
    private static let replayBytesMax: UInt64 = 32 << 20

    private func refusal(_ reason: String, _ cause: BackupReport.Cause) -> StorageError {
        report { $0.cause = cause }
        return .refused(reason: reason)
    }

    func prepare(_ name: String) throws(StorageError) {
        // A restore of all members would merge its deleted values back in.
        guard services.isVerified else {
            throw refusal(
                "this node has unverified partitions: wait until it is ready", .unverified)
        }
        if order.isAboutSnapshots {
            if let shortage = try SnapshotKeeper.shortage(services) {
                throw refusal(shortage, .diskLow)
            }
            try LinkedFolder(BackupPart.folder(ofNode: keeper.node), in: store.title).create()
        }
        guard try !ownParts().contains(where: { $0.note?.name == name && !$0.isPending }) else {
            throw refusal("\(folder.title) already has a backup '\(name)'", .nameTaken)
        }
        try noteCopied(0, isCopied: false)
        guard
            !order.isAboutSnapshots
                || services.storage.statistics.memtableBytes > Self.replayBytesMax
                || services.reachability.current.isDiskStalled
        else { return }
        try flush()
    }

    /// Later backups share an SST file, but would copy the WAL's contents again.
    private func flush() throws(StorageError) {
        let (latch, services) = (Latch<Result<Void, StorageError>>(), services)
        let deadlineNs = SystemClock.monotonicNs() + Self.flushNsMax
        let isQueued = keeper.flusher.submit {
            latch.open(Result { () throws(StorageError) in try services.database.flush() })
        }
        while isQueued, !services.reachability.current.isDiskStalled,
            SystemClock.monotonicNs() < deadlineNs
        {
            let result = latch.wait(timeoutMs: 100)
            try pause(ns: 0)
            if let result { return try result.get() }
        }
        throw refusal("this node's disk is stalled", .diskStalled)
    }

    func cut(_ members: [Int], in region: String?, isQuick: Bool) throws(StorageError) {
        let numbers = members.map { NodeNumber(rawValue: UInt16($0)) }
        var (random, reason, restNs) = (SeededRandom.fromSystem(), "", UInt64(0))
        var slowCount = 0
        let endNs = SystemClock.monotonicNs() + Self.cuttingNsMax
        for attempt in 0..<Self.cutsMax where SystemClock.monotonicNs() + restNs < endNs {
            try pause(ns: restNs)
            // One late response does not cost a member its part.
            let tolerance = BackupCut.Tolerance(
                responseMsMax: isQuick ? Self.quickResponseMsMax : Self.responseMsMax,
                leavesOut: attempt >= (order.isAboutSnapshots ? 2 : 4))
            // It has to be exact as a JSON number.
            let (id, latch) = (random.next() >> 12 + 1, Latch<BackupCut.Outcome>())
            services.onDesk(0) {
                BackupCut.make(id, of: numbers, in: region, tolerance, from: $0, done: latch.open)
            }
            switch latch.wait(timeoutMs: Self.cutTimeoutMs)
                ?? .failed("the event loop does not respond", pauseMs: 0)
            {
            case .made(let pauseMs, let pinned):
                let figures = [
                    "cut": Int(id), "pause_ms": pauseMs, "time": keeper.history.nowSeconds,
                ]
                return report {
                    $0.figures.merge(figures) { $1 }
                    $0.details["members"] = .array(pinned.map { .integer(Int($0.rawValue)) })
                }
            case .refused(let reason): throw .refused(reason: reason)
            case .tooSlow(let failure):
                (reason, slowCount) = (failure, slowCount + 1)
                guard slowCount < Self.slowAttemptsMax else {
                    throw refusal("writes were not paused: \(reason)", .tooSlow)
                }
            case .failed(let failure, let pauseMs):
                reason = failure
                restNs = max(
                    min(120_000_000 << UInt64(attempt), 3_000_000_000),
                    Self.restFactor * UInt64(pauseMs) * 1_000_000)
            }
            services.log.info("failed to pause writes for a backup", ["reason": .text(reason)])
        }
        throw .refused(reason: "writes could not be paused: \(reason)")
    }

    func upload(_ name: String, cut: Int, members: [Int], time: Int?) throws(StorageError) {
        guard var pin = keeper.takePin(for: cut) else {
            throw .refused(reason: "the backup's files are no longer pinned: run the backup again")
        }
        pin.time = time ?? pin.time
        try upload(pin, note(name, epoch: pin.epoch, members: members))
    }

    private func note(_ name: String, epoch: UInt64, members: [Int]) -> BackupNote {
        BackupNote(
            name: name, cluster: topology.clusterID.description, node: keeper.node, epoch: epoch,
            members: members)
    }

    private func upload(_ pin: BackupKeeper.Pin, _ note: BackupNote) throws(StorageError) {
        var note = note
        (note.cut, note.keys) = (pin.cut, pin.keys)
        let (parts, size) = (try ownParts(), pin.files.files.reduce(0) { $0 + $1.size })
        let upload = BackupKeeper.Upload(
            header: BackupManifest(note: note, time: pin.time),
            number: max(
                (parts.map(\.number).max() ?? 0) + 1, order.isAboutSnapshots ? pin.time : 0),
            directory: order.directory)
        report { $0.figures["total_bytes"] = size }
        if let linked = folder.linked {
            try linked.add(pin.files, as: upload.header, number: upload.number)
        } else {
            try copy(pin.files, as: upload)
        }
        keeper.state.withLock {
            $0.uploads = $0.uploads.suffix(BackupKeeper.pendingMax - 1) + [upload]
        }
        show(
            parts + [
                BackupPart(
                    folder: "", number: upload.number, time: pin.time, note: note,
                    files: pin.files.files.count, bytes: size)
            ])
    }

    private func copy(_ files: PinnedFiles, as upload: BackupKeeper.Upload) throws(StorageError) {
        do throws(StorageError) {
            let renewed = try folder.chunked.upload(
                files, as: upload.header, number: upload.number, noteCopied)
            if renewed > 0 {
                report { $0.figures["archived_chunks"] = renewed }
                services.log.warn(
                    "archived backup chunks were uploaded again: exclude the backup location "
                        + "from lifecycle rules that archive objects",
                    ["chunks": .integer(renewed), "folder": .text(folder.title)])
            }
        } catch {
            // Otherwise its chunks stay for the next attempt.
            if case .full = error { try folder.chunked.collectGarbage() }
            throw error
        }
    }

    func commit(_ cut: Int?) throws(StorageError) {
        let uploads = keeper.state.withLock { $0.uploads }
        guard
            let upload = uploads.last(where: {
                $0.header.note.cut == cut && $0.directory == order.directory
            })
        else {
            throw .refused(reason: "the node has not uploaded this backup")
        }
        report { $0.name = upload.header.note.name }
        if let linked = folder.linked { return try linked.commit(upload.number) }
        try folder.chunked.commit(upload.header, number: upload.number)
        if cut != nil { keeper.history.note(time: upload.header.time, in: order.directory) }
        do throws(StorageError) {
            try folder.chunked.collectGarbage()
            show(try folder.parts())
        } catch {
            services.log.warn(
                "failed to remove unused backup chunks", ["reason": .text(error.reason)])
        }
    }

    /// Deletions free no space during a backup.
    private func noteCopied(_ bytes: Int, isCopied: Bool) throws(StorageError) {
        guard services.database.spaceState == .ample else {
            throw .full(reason: "this node's own disk is nearly full")
        }
        try noteRead(bytes, isCopied: isCopied)
    }

    // MARK: Without a cut

    /// A partition that has moved is only with its new replicas, so such backups of several members
    /// are complete together only if all were made under one topology.
    func makeAlone(_ name: String) throws(StorageError) {

        try prepare(name)
        let before = topology
        let note = note(
            name, epoch: before.epoch, members: before.activeMembers.map { Int($0.number.rawValue) }
        )
        let pin = try keeper.makePin(for: nil, epoch: note.epoch, keys: nil)
        try checkEpoch(of: note)
        try upload(pin, note)
        try commit(nil)
    }

    private func checkEpoch(of note: BackupNote) throws(StorageError) {
        guard topology.epoch != note.epoch else { return }
        throw refusal("the topology changed during the backup: run it again", .topologyChanged)
    }
}
