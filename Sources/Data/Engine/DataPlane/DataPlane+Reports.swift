internal import MartletObjects
public import MartletRecords

/// Routing the store's reports and the parts' notices.
extension DataPlane {
    /// Whether anything still waits for a read.
    public mutating func readAwaits(_ token: ReadToken) -> Bool {
        switch token.family {
        case .objects: store.loads.isAwaited(token.number)
        case .hints: store.hints.isAwaited(load: token.number)
        case .meta, .trees: false
        }
    }

    mutating func finishRead(_ token: ReadToken, _ outcome: ReadOutcome) {
        guard token.family == .objects else {
            return store.hints.finishLoad(token.number, outcome, &context)
        }
        if store.isReadingAhead(token.number) {
            store.finishReadAhead(token.number, outcome, &context)
            return maintenance.noteReadAhead(&store, &context)
        }
        if case .values(let values) = outcome, let record = values.first ?? nil,
            Object.isOutline(record: record.span),
            let key = store.loads.key(of: token.number), open(key, record, token.number)
        {
            return
        }
        // Nil if every waiter was cancelled.
        guard let report = store.finishLoad(token.number, outcome, &context) else { return }
        var isTypical = true
        // Large records queue behind each other, so their latency is not typical.
        if case .loaded = report.outcome { isTypical = outcome.size < context.work.bounds.workMin }
        if isTypical { coordination.noteLoad(sinceNs: report.sinceNs, context.now) }
        finishLoad(report)
    }

    /// Continues a load that has found an outline. Returns false if that cannot be decoded.
    @inline(never)
    private mutating func open(_ key: ObjectKey, _ outline: [UInt8], _ token: UInt64) -> Bool {
        if let head = PagedHead(RecordKey.head(of: key), outline) {
            if let outcome = store.open(head, for: token, &context) {
                finishBulk(.assembled(token: token, outcome))
            }
            return true
        }
        guard let count = store.beginAssembly(of: key, outline, token, &context) else {
            return false
        }
        coordination.noteAssembly(of: key, cellCount: count, &context)
        return true
    }

    mutating func finishBulk(_ result: BulkResult) {
        switch result {
        case .assembled(let token, let outcome):
            if let report = store.finishAssembly(token, outcome, &context) { finishLoad(report) }
        case .prefetched(let command): coordination.notePrefetched(command, &store, &context)
        case .copyStep(let step): ReplicaService.finish(step, &store, &context)
        case .precomputed(let result):
            coordination.precomputations.noteResult(result, &store, &context)
            coordination.storePrecomputed(&store, &context)
        case .indexed(let chunk): store.finishIndexing(chunk, &context)
        case .released: break
        case .packed, .appended, .ingested: maintenance.finishBulk(result, &store, &context)
        }
    }

    private mutating func finishLoad(_ report: LoadResult) {
        deliver(report)
        if case .failed(.unreadable) = report.outcome {
            // The size that the record had is unknown.
            let partition = context.routing.partition(of: report.key)
            if store.accounts.isCounted(partition) { store.accounts.invalidate(partition) }
            coordination.logs.reapply(to: report.key, &context)
            let deadlineNs = coordination.firstDeadlineNs(
                of: store.waitersAwaitingRepair(of: report.key))
            maintenance.repair(report.key, until: deadlineNs, &store, &context)
        }
    }

    private mutating func deliver(_ report: LoadResult) {
        for waiter in report.waiters {
            switch (waiter.token.owner, report.outcome) {
            case (.coordination, .loaded(let handle)):
                coordination.resume(waiter.token, handle, &store, &context)
            case (.maintenance, .loaded(let handle)):
                maintenance.resume(waiter.token, handle, &store, &context)
            case (.coordination, .failed(let failure)):
                coordination.fail(waiter.token, failure, &store, &context)
            case (.maintenance, .failed(let failure)):
                maintenance.fail(waiter.token, failure, &store, &context)
            }
        }
        if case .loaded(let handle) = report.outcome { store.unpin(handle) }
    }

    /// Call when more batches are written or durable.
    mutating func settleStored() {
        coordination.noteStored(&store, &context)
        store.hints.answerStored(&context)
        if context.notices.pending > 0 { deliverReports() }
        maintenance.noteStored(&context)
    }

    mutating func deliverReports() {
        while let report = store.reports.take(&context) { deliver(report) }
        while let source = store.cellWaiters.wanted.take(&context) {
            maintenance.fetchCells(from: source, &store, &context)
        }
        while let copy = store.expiries.found.take(&context) {
            maintenance.confirmExpiry(of: copy, coordination, &store, &context)
        }
        while let value = store.droppedValues.take(&context) { maintenance.fetch(value, &context) }
        while let key = store.acceptor.settled.take(&context) {
            coordination.noteSettled(key, &store, &context)
        }
        while let key = store.changedKeys.take(&context) {
            blocking.noteChange(of: key, &store, &context)
        }
        while let report = store.hints.reports.take(&context) {
            switch report {
            case .finished(let token, let outcome):
                switch token.owner {
                case .coordination:
                    coordination.replicaService.finishHintTask(token, outcome, &context)
                case .maintenance: maintenance.finishHintTask(token, outcome, &context)
                }
            case .dropped(let node, let partition):
                maintenance.noteHintsDropped(for: node, partition, &context)
            }
        }
    }

    /// Delivers the store's reports first, then notices oldest first, and advances transactions
    /// when nothing else is left.
    mutating func deliverNotices() {
        repeat {
            while context.notices.pending > 0 {
                deliverReports()
                if coordination.nextNoticeSequence < maintenance.nextNoticeSequence {
                    coordination.deliverNotice(&store, &context)
                } else if maintenance.nextNoticeSequence < .max,
                    let unverified = maintenance.deliverNotice(&store, &context)
                {
                    interrupt(context.routing.change(of: unverified))
                    coordination.restart(&store, &context)
                }
            }
        } while context.notices.pending > 0
    }
}
