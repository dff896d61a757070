internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP
internal import MartletRecords

/// Sends a loop's transactions whole to where their keys are, if that is one other loop or node.
///
/// That only saves time. A host declines what it cannot do as the client's loop would, and after
/// any failure without an effect the transaction runs here. Confined to its loop.
final class TransactionForwarder {
    /// A script runs long, or has called a command that needs its client's connection or node.
    static let needsClient = Reply.error("TXCLIENT", .notDone, "the script needs its client's node")

    private static let localScriptsMax = 1024
    /// The host may try several times, each for the client's timeout.
    private static let timeoutFactor: UInt32 = 4

    private unowned let desk: ClientDesk
    /// The code of the scripts that have needed their clients in this second. Looked up and never
    /// iterated.
    private var localScripts: Set<[UInt8]> = []
    /// Iterated only to discard them.
    private(set) var lanes: [ObjectIdentifier: TransactionLane] = [:]

    init(_ desk: ClientDesk) { self.desk = desk }

    func secondPassed() { localScripts = [] }

    /// Gives the transaction its `message`, if another loop should run it.
    @inline(__always)
    func offer(_ transaction: Transaction, _ body: () -> TransactionMessage.Body?) {
        guard let first = transaction.keys.first, case let place = desk.host.locate(first),
            !place.isHeldHere || place.shard != desk.index, mayLeave(transaction),
            hasOneHost(transaction, place), let body = body()
        else { return }
        if case .script(_, let caller) = body, localScripts.contains(caller.code) { return }
        transaction.message = TransactionMessage(body, transaction.consistency, desk.rules)
    }

    /// Whether it is small, and is either atomic or refused.
    private func mayLeave(_ transaction: Transaction) -> Bool {
        let planner = desk.planner
        return !transaction.isAlone && !transaction.mayRunOptimistically
            && !transaction.isLinearizable
            && transaction.keys.count <= TransactionGroup.keysMax
            && transaction.size <= TransactionGroup.bytesMax
            && (transaction.isLocal || !planner.hasRegions) && !transaction.needsEachRegion
            && !planner.mayMeetPreviousRelease && !desk.isFollowing && !desk.isMonitored
            && transaction.keys.allSatisfy(planner.needsMajority)
    }

    private func hasOneHost(_ transaction: Transaction, _ first: KeyPlace) -> Bool {
        guard !first.isHeldHere else {
            return transaction.keys.dropFirst().allSatisfy {
                let place = desk.host.locate($0)
                return place.isHeldHere && place.shard == first.shard
            }
        }
        guard let home = first.home else { return false }
        return transaction.keys.allSatisfy { key in
            let (place, wanted) = (desk.host.locate(key), resolve(transaction, for: key))
            // A receipt proves no more than that a majority has the writes.
            return place.primaries.contains(home)
                && max(wanted.w, wanted.pw, wanted.dw) <= place.primaries.count / 2 + 1
                && !desk.reach(ofWriteTo: key, transaction.consistency).awaitsRegions
        }
    }

    private func resolve(_ transaction: Transaction, for key: ObjectKey) -> Consistency {
        desk.hasKeyspaces
            ? desk.rules.resolve(transaction.consistency, for: key.bytes)
            : desk.rules.resolve(transaction.consistency)
    }

    /// Returns the transaction to the scheduler when its host has replied.
    func forward(_ transaction: Transaction, _ message: TransactionMessage) {
        var sender = RequestBatches.Sender(
            session: transaction.sessionIndex, consistency: transaction.consistency)
        sender.extraMs =
            (Self.timeoutFactor - 1) * resolve(transaction, for: transaction.keys[0]).timeoutMs
        let item = RequestBatches.Item(
            key: transaction.keys[0], operation: ForwardedTransaction.operation(message.words))
        lanes[ObjectIdentifier(transaction)] = transaction.lane
        desk.batches.send([item], for: sender) { [self] replies in
            lanes[ObjectIdentifier(transaction)] = nil
            switch ForwardedTransaction.Result.decode(replies[0]) {
            case .success(let result): desk.scheduler.release(transaction, result.output)
            case .failure(let failure):
                if failure.reply == Self.needsClient, case .script(_, let caller) = message.body,
                    localScripts.count < Self.localScriptsMax
                {
                    localScripts.insert(caller.code)
                }
                desk.scheduler.release(transaction, failure.isNotDone ? nil : failure.reply)
            }
        }
    }
}
