internal import MartletEngine
internal import MartletEssentials
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

/// Reading the records that the data plane does not hold in memory.
extension Shard {
    func read(
        _ keys: InlineFirst<[UInt8]>, _ token: ReadToken, for source: RequestSource?
    ) {
        if token.family == .objects, keys.count > 1 { return readAhead(Array(keys), token) }
        let isCacheUseful = memoryOdds.isWorthIt()
        if isCacheUseful {
            let found = RecordReading.read(
                keys, from: token.family, mayBlock: false, fillsCache: memoryOdds.admitsBlocks(),
                services)
            memoryOdds.note(isFound: found != nil)
            if let found { return apply(.read(token, found)) }
        }
        loads.append(
            LoadTurns.Load(keys: keys, token: token, fillsCache: isCacheUseful), for: source)
        // The rest follows at the end of the pass, which may bring more.
        if loads.isPlenty { submitLoads() }
    }

    /// Errors are not reported, since the keys are then loaded one by one.
    private func readAhead(_ keys: [[UInt8]], _ token: ReadToken) {
        let (storage, mailbox) = (services.storage, services.mailboxes[index])
        let isAccepted = services.backgroundWorkers.submit {
            let values = try? storage.readHeads(keys, bytesMax: LoadRoom.recordSizeMin)
            let outcome = values.map { ReadOutcome.values(InlineFirst($0)) } ?? .unreadable
            mailbox.send(.call { $0.shard?.apply(.read(token, outcome)) })
        }
        if !isAccepted { apply(.read(token, .overloaded)) }
    }

    func submitLoads() {
        while let job = loads.popJob({ awaits($0) }) { submit(job) }
    }

    private func submit(_ job: [LoadTurns.Load]) {
        let services = services
        let mailbox = services.mailboxes[index]
        let room = loads.room
        let isAccepted = services.workers.submit {
            mailbox.send(.loaded(RecordReading.carryOut(job, room, services)))
        }
        guard !isAccepted else { return }
        finishLoads(
            job.map { load in .read(load.token, .overloaded, reserved: load.bytes) })
    }

    /// What no worker had come to begins at the end of the pass.
    func finishLoads(_ answers: [LoadTurns.Answer]) {
        loads.noteEnd()
        for answer in answers {
            switch answer {
            case .read(let token, let outcome, let reserved):
                if isInBackground(token) {
                    applyInBackground(.read(token, outcome))
                } else {
                    apply(.read(token, outcome))
                }
                loads.room.release(reserved)
            case .postponed(let load): loads.postpone(load)
            }
        }
    }

    func submit(_ work: BulkWork) {
        let services = services
        let mailbox = services.mailboxes[index]
        var (workers, file) = (services.backgroundWorkers, TableDraft?.none)
        switch work {
        // Clients wait for a collection's cells.
        case .assemble, .readPages: workers = services.workers
        case .pack, .index: break
        case .append(let appending):
            file = streamFiles[appending.stream] ?? TableDraft(for: services.database)
            streamFiles[appending.stream] = file
        case .ingest(let ingesting):
            (workers, file) = (
                services.ingestWorker, streamFiles.removeValue(forKey: ingesting.stream)
            )
        case .discard(let stream): file = streamFiles.removeValue(forKey: stream)
        }
        let isAccepted = workers.submit { [file] in
            work.carryOut(file: file, services) { result in
                mailbox.send(.call { $0.shard?.applyInBackground(.bulkDone(result)) })
            }
        }
        if !isAccepted { apply(.bulkDone(work.failure)) }
    }

    /// Nobody waits for a scan, so it gives way to all reads. But expiry and eviction have to keep
    /// up with the writes, and read little.
    func scan(from start: [UInt8], to end: [UInt8], _ limits: ScanLimits, _ token: ReadToken) {
        let services = services
        let mailbox = services.mailboxes[index]
        let workers = token.family == .trees ? services.workers : services.backgroundWorkers
        let isAccepted = workers.submit {
            let found = RecordReading.scan(
                token.family, from: start, to: end, limits, services)
            mailbox.send(.scanned(token, found))
        }
        // Nothing is lost: whoever reads tries again later.
        if !isAccepted { apply(.scanned(token, .overloaded)) }
    }
}
