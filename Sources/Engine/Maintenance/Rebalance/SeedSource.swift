internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Sending the records of a partition to the node that gets it, a chunk for each question.
///
/// Nothing is kept between two questions: each says where to go on, so any replica can answer the
/// next one.
///
/// Confined to its shard.
struct SeedSource: Sendable {
    private struct Question: Sendable {
        let asker: Healer.Asker
        let start: [UInt8]
        let end: [UInt8]
        let share: KeyShare?
        let scale: Int
        let deadlineNs: UInt64
        /// Of the worker's job; nil while it waits for the pacer.
        var token: UInt64?
    }

    /// More are refused, and come again.
    private static let countMax = 64
    /// They are paid for when it is known how much they have found.
    private static let packingsMax = 2

    private var questions: [Question] = []
    private var lastToken: UInt64 = 0
    private(set) var wakeNs = UInt64.max

    /// Sends the next records from `start` on, if this replica can vouch for them.
    mutating func answer(
        from start: [UInt8], _ asker: Healer.Asker, _ trees: Forest,
        _ context: inout ShardContext
    ) {
        let routing = context.routing
        let partition = routing.partitioning.partition(of: RecordKey.position(of: start))
        let transfer = routing.transfer(of: partition)
        guard routing.acceptsRepair(asker.header, of: partition), context.isOfThisShard(partition),
            transfer?.stage == .seeding, transfer?.newcomer == asker.node, routing.holds(partition)
        else { return context.refuse(asker.id, .epoch, asker.link) }
        guard !routing.unverified.contains(partition) else {
            return context.refuse(asker.id, .unreadable, asker.link)
        }
        guard questions.count < Self.countMax, !context.confirmation.mayBeBehindPurge(partition)
        else {
            return context.refuse(asker.id, .overloaded, asker.link)
        }
        questions.append(
            Question(
                asker: asker, start: start,
                end: RecordKey.end(of: routing.partitioning.positions(of: partition).upperBound),
                share: routing.share(of: partition, with: asker.node),
                scale: trees.estimate(of: partition, nil).scale,
                deadlineNs: context.now.monotonicNs + Exchanges.timeoutNs))
        goOn(&context)
    }

    /// Called every tick.
    mutating func tick(_ context: inout ShardContext) {
        wakeNs = .max
        guard !questions.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        questions.removeAll { $0.token == nil && $0.deadlineNs <= nowNs }
        goOn(&context)
    }

    /// In the order in which they were asked.
    private mutating func goOn(_ context: inout ShardContext) {
        while questions.count(where: { $0.token != nil }) < Self.packingsMax,
            let index = questions.firstIndex(where: { $0.token == nil }),
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        {
            lastToken += 1
            questions[index].token = lastToken
            let packing = Packing(
                token: lastToken, start: questions[index].start, end: questions[index].end,
                bytesMax: max(1, min(context.pacer.chunkBytes, context.settings.streamBytes)),
                share: questions[index].share)
            context.effects.append(.bulk(.pack(packing), after: context.batches.holdForStores))
        }
    }

    mutating func finish(
        _ token: UInt64, _ records: PackedRecords?, next: [UInt8]?, _ context: inout ShardContext
    ) {
        guard let index = questions.firstIndex(where: { $0.token == token }) else { return }
        let question = questions.remove(at: index)
        let (id, link) = (question.asker.id, question.asker.link)
        defer { goOn(&context) }
        guard let records else { return context.refuse(id, .unreadable, link) }
        context.pacer.noteStreamed(bytes: records.bytes.count, records: records.count)
        context.counters.keysStreamed += UInt64(records.count)
        context.counters.bytesStreamed += UInt64(records.payloadSize)
        let answer = TreeAnswer.records(
            records.bytes, next: next ?? [], scale: UInt8(question.scale))
        context.effects.append(.answer(link, .treeTold(id: id, answer), after: .none))
    }
}
