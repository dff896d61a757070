import MartletCommands
import MartletEssentials
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine

@Suite struct KeyQueueTests {
    private var queues = KeyQueues()
    private var sequence: UInt64 = 0

    private func request(_ key: String, client: UInt64, r: Int = 2, timeoutMs: UInt32 = 1000)
        -> Request
    {
        Request(
            origin: .client(client << 32), key: ObjectKey(Array(key.utf8)),
            operation: .set([1, 2]),
            consistency: Consistency(r: r, w: 2, timeoutMs: timeoutMs))
    }

    private mutating func add(_ request: Request) -> EntryID {
        sequence += 1
        let lane = queues.lane(for: request) ?? queues.openLane(for: request)
        return queues.add(
            PendingCommand(request: request, arrivedNs: 0, sequence: sequence), to: lane)
    }

    @Test mutating func `a key has one queue, with a lane for each connection`() {
        let requests = (0..<3000).map { request("k\($0 % 500)", client: UInt64($0 / 500 % 3)) }
        let ids = requests.map { add($0) }
        #expect(queues.allLanes.count == 1500 && queues.count == 3000 && queues.bytes == 6000)
        #expect(queues.commands(in: queues[ids[7]].lane) == [ids[7], ids[1507]])
        #expect(queues[queues[ids[7]].lane].queue == queues[queues[ids[507]].lane].queue)
        for (id, request) in zip(ids, requests) {
            let lane = queues[id].lane
            #expect(queues.lane(for: request) == lane && queues.head(of: lane) == id)
            _ = queues.remove(id)
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
        #expect(queues.isEmpty)
    }

    @Test mutating func `a line is first come first served, and revokes clearance`() {
        let ids = (0..<3).map { add(request("k\($0)", client: 1)) }
        let lanes = ids.map { queues[$0].lane }
        queues.clear(lanes[0], through: ids[0])
        queues.park(lanes[0], .key)
        #expect(queues.isCleared(ids[0]))
        for lane in lanes { queues.park(lane, .line(.nextPass)) }
        #expect(!queues.isCleared(ids[0]) && queues.first(in: .nextPass) == lanes[0])
        queues.park(lanes[0], .line(.nextPass))
        queues.park(lanes[1], .line(.disk))
        #expect(queues.first(in: .nextPass) == lanes[2] && queues.count(in: .nextPass) == 2)
    }

    @Test mutating func `timers run out once, each at its own time, in order of arrival`() {
        let ids = [1000, 50, 1000, 40].map { add(request("k", client: 1, timeoutMs: $0)) }
        let due = [40, 60, 70, 1010].map { (ms: UInt64) in
            queues.takeDueTimers(nowNs: ms * 1_000_000).map(\.id)
        }
        #expect(due == [[], [ids[1], ids[3]], [], [ids[0], ids[2]]])
    }

    private func makeReplica() throws -> Replica {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", client: 0, timeoutMs: 1000)
        replica.load()
        return replica
    }

    @Test func `a command passes other connections, and never its own`() throws {
        var replica = try makeReplica()
        replica.request("k", client: 1, r: 3, timeoutMs: 1000)
        replica.request("k", .set([1]), client: 1, timeoutMs: 1000)
        replica.request("k", .set([2]), client: 2, timeoutMs: 1000)
        replica.request("k", client: 3, timeoutMs: 1000)
        replica.commit()
        #expect(replica.repliesByClient[1] == nil)
        #expect(replica.repliesByClient[2] == [.ok] && replica.repliesByClient[3] == [.bulk([2])])
        replica.agree(2)
        replica.agree(3)
        replica.commit()
        #expect(replica.repliesByClient[1]?.first == .null)
        replica.request("k", client: 4, timeoutMs: 1000)
        #expect(replica.repliesByClient[4] == [.bulk([1])])
        #expect(replica.plane.leftovers == [])
    }

    /// Work per command that grows with the queue would take minutes.
    @Test(arguments: [1, 20_000] as [UInt64])
    func `a hot key shares its reads`(connections: UInt64) throws {
        var replica = try makeReplica()
        for index in 0..<20_000 as Range<UInt64> {
            replica.request("k", client: 1 + index % connections, r: 3, timeoutMs: 1000)
        }
        let rounds = connections == 1 ? 2 + 20_000 / KeyQueues.servedMax : 2
        for _ in 0..<rounds {
            replica.agree(2)
            replica.agree(3)
        }
        #expect(replica.replies.count == 20_001 && replica.plane.leftovers == [])
    }
}
