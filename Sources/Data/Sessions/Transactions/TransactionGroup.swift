internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletRESP
internal import MartletRecords

/// The transactions that one `Driver` runs on the same branches, and commits together.
///
/// They take effect in the order of `members`. A step may need a round trip, so members with
/// different keys run side by side. If one then uses a key after a later one has, which only an
/// undeclared key allows, the group runs again one member at a time.
final class TransactionGroup {
    struct Member {
        let transaction: Transaction
        fileprivate(set) var result: Reply?
        /// The first key that it has used, as an index of `keys`.
        fileprivate(set) var firstKey: Int?
        fileprivate var requestCount = 0
        /// Whether it may make more requests.
        fileprivate var isOpen = false
        fileprivate var mayHaveWritten = false
        fileprivate var cost = 0
    }

    /// What the driver knows of a key in this attempt.
    struct KeyState {
        /// Whether it may have a branch, and whether that has writes.
        var isHeld = false
        var isDirty = false
        /// Whether a write command, or a script that may write, has used it. Set only with regions.
        fileprivate(set) var isUsedByWriter = false
        /// Whether it was locked after the transaction's clock was read.
        var isLockedLate = false
        /// The last member that has used it, and the last started one that has declared it.
        fileprivate(set) var user: Int32 = -1
        fileprivate var owner: Int32 = -1

    }

    struct Call {
        let key: Int
        let operation: Operation
        let command: String
    }

    /// What the driver does next.
    enum Step {
        case calls([Call])
        case later
        /// Only for a group of one member, so that no other waits for the worker.
        case compute(PlanWork)
        case finished
        /// This member cannot go on in a group. Its writes must be discarded if it has a reply.
        case separate(Transaction, Reply?)
        /// The attempt is void.
        case outOfOrder
    }

    static let keysMax = 1024
    static let bytesMax = 1 << 20
    private static let membersMax = 256
    /// After this long, or this many bytes of replies, the remaining members wait for the next
    /// group.
    private static let runningNsMax: UInt64 = 50_000_000
    private static let replyBytesMax = 4 << 20
    /// Each script in progress has a Lua state.
    private static let openMax = 8
    /// From when on a member is long: about 4 ms of slices or requests, or this much memory. A
    /// clock would count the time in which the process did not run.
    private static let (costMax, sliceCost, footprintMax) = (16_384, 2048, 2 << 20)

    private(set) var members: [Member] = []
    var keys = KeyTable<KeyState>()
    private(set) var startedCount = 0
    /// Whether some member, or some connection that keeps its order, has used several keys.
    private(set) var spansKeys = false
    private var (declaredCount, size, replyBytes, openCount) = (0, 0, 0, 0)
    private var active: [Int] = []
    private var calls: [Call] = []
    private var isSerial = false
    private var startedNs: UInt64 = 0

    var first: Transaction { members[0].transaction }

    /// Whether no member is expected to make a request after the current ones.
    var isAtLastStep: Bool { startedCount == members.count && openCount == 0 }

    func hasRoom(for transaction: Transaction) -> Bool {
        members.isEmpty
            || members.count < Self.membersMax && first.mayShareDriver(with: transaction)
                && declaredCount + transaction.keys.count <= Self.keysMax
                && size + transaction.size <= Self.bytesMax
    }

    /// Whether its first attempt may skip the locking rounds. That is lost work if it meets another
    /// transaction or an outdated copy, and a transaction that only reads has tried without locks
    /// before.
    func directness(_ desk: ClientDesk) -> TransactionStep.Directness {
        guard !desk.planner.mayMeetPreviousRelease, !first.isLinearizable,
            first.isLocal || !desk.planner.hasRegions, !first.needsEachRegion, !desk.isFollowing,
            members.allSatisfy({
                $0.transaction.mayWrite && !$0.transaction.insists && !$0.transaction.locksFirst
            })
        else { return .none }
        return members.contains { member in
            member.transaction.keys.contains { $0 != member.transaction.keys[0] }
        } ? .prepare : .propose
    }
    func add(_ transaction: Transaction) {
        members.append(Member(transaction: transaction))
        declaredCount += transaction.keys.count
        size += transaction.size
    }

    func index(of key: ObjectKey) -> Int {
        keys.index(of: key) ?? keys.insert(KeyState(), for: key)
    }

    /// Removes members that have not started, and those behind them in their lanes.
    func remove(where isRemoved: (Transaction) -> Bool) -> [Transaction] {
        var removed: [Transaction] = []
        members[startedCount...].removeAll { member in
            // The members of a lane are adjacent.
            guard removed.last?.lane === member.transaction.lane || isRemoved(member.transaction)
            else { return false }
            removed.append(member.transaction)
            return true
        }
        return removed
    }

    /// Returns to the state before the first step.
    func restart() {
        for index in 0..<startedCount {
            members[index].transaction.restart()
            members[index] = Member(transaction: members[index].transaction)
        }
        (startedCount, replyBytes, openCount, spansKeys, active, calls) = (0, 0, 0, false, [], [])
    }

    // MARK: Running

    /// - Parameter results: of the last step's calls.
    /// - Parameter areDirty: for each of them, whether its branch has writes.
    func advance(_ results: [Reply], areDirty: [Bool], _ desk: ClientDesk) -> Step {
        var offset = 0
        for index in exchange(&active, with: []) {
            let range = offset..<offset + members[index].requestCount
            offset = range.upperBound
            if members[index].mayHaveWritten, areDirty[range].contains(true) {
                members[index].transaction.noteWrites()
            }
            if let step = advance(
                index, range.count == results.count ? results : Array(results[range]), desk)
            {
                return step
            }
        }
        while startedCount < members.count, startNext(desk.loop) {
            if let step = advance(startedCount - 1, [], desk) { return step }
        }
        return active.isEmpty
            ? .finished : calls.isEmpty ? .later : .calls(exchange(&calls, with: []))
    }

    private func startNext(_ loop: any SessionLoop) -> Bool {
        if members.count > 1 {
            let (declared, nowNs) = (members[startedCount].transaction.keys, loop.readMonotonicNs())
            if startedCount == 0 { startedNs = nowNs }
            guard openCount < (isSerial || declared.isEmpty ? 1 : Self.openMax),
                replyBytes < Self.replyBytesMax, nowNs - startedNs < Self.runningNsMax
            else { return false }
            for key in declared where openCount > 0 {
                let owner = Int(keys.values[index(of: key)].owner)
                if owner >= 0, members[owner].isOpen { return false }
            }
            for key in declared { keys.values[index(of: key)].owner = Int32(startedCount) }
        }
        startedCount += 1
        return true
    }

    /// Returns nil if the group can go on.
    private func advance(_ index: Int, _ replies: [Reply], _ desk: ClientDesk) -> Step? {
        let transaction = members[index].transaction
        if exchange(&members[index].isOpen, with: false) { openCount -= 1 }
        switch transaction.body.advance(replies) {
        case .aborted(let reply) where members[index].mayHaveWritten || members.count == 1:
            return .separate(transaction, reply)
        case .aborted(let reply):
            members[index].result = reply
            return nil
        case .finished(let reply):
            members[index].result = reply
            transaction.script?.result = reply
            if startedCount < members.count { replyBytes += reply.memorySize }
            return nil
        case .later:
            members[index].requestCount = 0
            members[index].cost += Self.sliceCost
        case .compute(let work):
            transaction.isLong = true
            guard members.count == 1, desk.scheduler.admitLong(transaction) else {
                return .separate(transaction, nil)
            }
            members[index].requestCount = 0
            active.append(index)
            transaction.script?.chargeMemory()
            return .compute(work)
        case .requests(let requests, let command):
            invariant(!requests.isEmpty, "a transaction's step has no request")
            members[index].requestCount = requests.count
            members[index].cost += 4 + requests.count
            for request in requests where !add(request, of: index, command) {
                isSerial = true
                return .outOfOrder
            }
            if desk.planner.hasRegions, transaction.mayWrite {
                noteWriters(among: requests, of: command, isScript: transaction.script != nil)
            }
        }
        active.append(index)
        if isSerial || !transaction.body.isAtLastStep {
            members[index].isOpen = true
            openCount += 1
        }
        if !transaction.isLong,
            members[index].cost > Self.costMax
                || transaction.script?.footprint ?? 0 > Self.footprintMax
        {
            transaction.isLong = true
            guard members.count == 1, desk.scheduler.admitLong(transaction) else {
                return .separate(transaction, nil)
            }
        }
        transaction.script?.chargeMemory()
        return members.count > 1 && transaction.script?.hasWaited == true
            ? .separate(transaction, nil) : nil
    }

    /// A command such as `SMOVE`, or a script, may decide against writing after reads alone.
    private func noteWriters(among requests: [KeyRequest], of command: String, isScript: Bool) {
        let mayWrite =
            isScript || CommandTable.find(Array(command.utf8))?.flags.contains(.write) == true
        for request in requests where mayWrite || request.operation.kind != .read {
            keys.values[index(of: request.objectKey)].isUsedByWriter = true
        }
    }

    /// Returns false if a later member has used the key.
    private func add(_ request: KeyRequest, of member: Int, _ command: String) -> Bool {
        let key = index(of: request.objectKey)
        if injected(.reordersGroups) { keys.values[key].user = -1 }
        guard keys.values[key].user <= member else { return false }
        keys.values[key].user = Int32(member)
        if let first = members[member].firstKey {
            spansKeys = spansKeys || first != key
        } else {
            members[member].firstKey = key
            // Separate proposals could be chosen in any order.
            if member > 0, members[member - 1].firstKey != key,
                members[member - 1].transaction.lane === members[member].transaction.lane,
                members[member].transaction.keepsOrder
            {
                spansKeys = true
            }
        }
        if request.operation.kind != .read { members[member].mayHaveWritten = true }
        calls.append(Call(key: key, operation: request.operation, command: command))
        return true
    }
}
