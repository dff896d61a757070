import MartletRESP
import Testing

@testable import MartletClient

@Suite struct SwitchboardTests {
    // MARK: Nodes

    @Test func `one seed of three that is up is enough`() {
        var stage = Stage([1, 2, 3])
        let call = stage.call("GET", "a", isRead: true)
        stage.lose(1)
        stage.lose(3)
        stage.greet(2)
        #expect(stage.commands(at: 2) == ["GET a"])
        stage.reply(from: 2, .bulk("1"))
        #expect(stage.answers[call] == .success(.bulk("1")))
    }

    /// On a busy machine a call may wait for the client's thread longer than for anything else.
    @Test func `a call that comes after its own deadline is only late`() throws {
        let seed = try #require(Endpoint("127.0.0.1:1"))
        var board = Switchboard(Switchboard.Settings(pool: Pool.Settings(seeds: [seed])))
        let id = CallID(rawValue: 1)
        board.apply(.called(id, Command([[7]], isRead: true), deadlineNs: 5), nowNs: 10)
        var codes: [ClientError.Code] = []
        board.takeEffects { effect in
            if case .answer(id, .failure(let error)) = effect { codes.append(error.code) }
        }
        #expect(codes == [.timedOut])
    }

    @Test func `commands go to the nodes that hold their key`() {
        // The slots of "a", "b" and "c" are 15495, 3300 and 7365.
        var stage = Stage([1])
        stage.greet(1)
        stage.tellSlots(
            Cluster.slots([(0...5000, [2]), (5001...10000, [3]), (10001...16383, [4])]))
        for node in 2...4 { stage.greet(node) }
        for key in ["a", "b", "c"] { _ = stage.call("GET", key, isRead: true) }
        #expect(stage.commands(at: 2) == ["GET b"])
        #expect(stage.commands(at: 3) == ["GET c"])
        #expect(stage.commands(at: 4) == ["GET a"])
    }

    @Test func `seeds that have no slots are left, and come back when nobody else is there`() {
        var stage = Stage([1])
        stage.greet(1)
        stage.tellSlots(Cluster.shared(by: [2]))
        #expect(stage.connection(to: 1) != nil)
        stage.greet(2)
        #expect(stage.connection(to: 1) == nil)
        stage.lose(2)
        #expect(stage.connection(to: 1) != nil)
    }

    @Test func `a node that stays away is dialled less and less, and at random times`() {
        var stage = Stage([1])
        var times: [UInt64] = []
        for _ in 0..<12 {
            times.append(stage.nowNs)
            stage.lose(1)
            while stage.connection(to: 1) == nil { stage.pass(ms: 1) }
        }
        let pauses = zip(times.dropFirst(), times).map { ($0 - $1) / Stage.ms }
        #expect(25...51 ~= pauses[0])
        #expect(pauses.dropFirst(7).allSatisfy { 1000...2001 ~= $0 })
        #expect(Set(pauses.dropFirst(7)).count > 1)
    }

    @Test func `a node that takes connections and says nothing is given up`() {
        var stage = Stage([1])
        guard let first = stage.connection(to: 1) else { return }
        stage.apply(.connected(first))
        stage.pass(ms: 4000)
        #expect(stage.connection(to: 1) != first)
    }

    @Test func `however many connections are lost, the slots are asked for once a second`() {
        var stage = Stage.ready([1, 2, 3])
        var count = 0
        for _ in 0..<50 {
            stage.lose(2)
            stage.pass(ms: 20)
            stage.greet(2)
            let asked = stage.sent.count { $0.words[0] == "CLUSTER" }
            if asked > 0 { count += 1 }
            stage.tellSlots(Cluster.shared(by: [1, 2, 3]))
        }
        #expect(1...2 ~= count)
    }

    @Test func `who has nothing to do sleeps`() {
        var stage = Stage.ready([1, 2, 3])
        for _ in 0..<600 {
            stage.pass(ms: 100)
            stage.tellSlots(Cluster.shared(by: [1, 2, 3]))
        }
        // In a minute the slots are asked for two to four times.
        #expect(2...4 ~= stage.wakes)
    }

    @Test func `a node may have several connections, which share the work`() {
        var stage = Stage([1], connectionsPerNode: 3)
        for connection in stage.dialled.map(\.connection) { stage.greet(connection) }
        for _ in 0..<9 { _ = stage.call("SET", "a", "1") }
        let shares = stage.dialled.map { dialled in
            stage.sent.count { $0.connection == dialled.connection && $0.words[0] == "SET" }
        }
        #expect(shares == [3, 3, 3])
    }

    // MARK: Repeating

    @Test func `a read goes to another node when its own is lost`() {
        var stage = Stage.ready([1, 2])
        let call = stage.call("GET", "a", isRead: true)
        let (first, second) = stage.busy([1, 2]) == [1] ? (1, 2) : (2, 1)
        stage.lose(first)
        #expect(stage.commands(at: second) == ["GET a"])
        stage.reply(from: second, .null)
        #expect(stage.answers[call] == .success(.null))
    }

    @Test func `a write whose node is lost is not sent again, and its outcome is unknown`() {
        var stage = Stage.ready([1, 2])
        let call = stage.call("INCR", "a")
        stage.lose(stage.busy([1, 2])[0])
        #expect(stage.error(call)?.outcome == .unknown)
        #expect(stage.error(call)?.code == .disconnected)
        #expect(stage.error(call)?.isRetryable == false)
        #expect(stage.busy([1, 2]) == [])
    }

    @Test func `a write that was refused goes to another node`() {
        var stage = Stage.ready([1, 2])
        _ = stage.call("INCR", "a")
        let first = stage.busy([1, 2])[0]
        stage.reply(from: first, .error("CLOCK this node's clock is wrong"))
        #expect(stage.busy([1, 2]) == [3 - first])
    }

    @Test func `an overloaded node is left alone for a while`() {
        var stage = Stage.ready([1])
        let call = stage.call("SET", "a", "1")
        var pauses: [UInt64] = []
        while stage.answers[call] == nil, pauses.count < 10 {
            let startNs = stage.nowNs
            stage.reply(from: 1, .error("OVERLOADED too many keys wait for the disk"))
            while stage.busy([1]) == [], stage.answers[call] == nil { stage.pass(ms: 1) }
            pauses.append((stage.nowNs - startNs) / Stage.ms)
        }
        #expect(pauses.count == 5)
        #expect(pauses[0] >= 75 && pauses[1] >= 150 && pauses[2] >= 300)
        #expect(stage.error(call)?.code == .overloaded)
        #expect(stage.error(call)?.isRetryable == true)
    }

    @Test func `a read that takes long is asked of another node, too, and the first answer counts`()
    {
        var stage = Stage.ready([1, 2])
        let call = stage.call("GET", "a", isRead: true)
        let first = stage.busy([1, 2])[0]
        stage.pass(ms: 999)
        #expect(stage.busy([1, 2]) == [first])
        stage.pass(ms: 2)
        #expect(stage.busy([1, 2]) == [1, 2])
        stage.reply(from: first, .bulk("slow"))
        #expect(stage.answers[call] == .success(.bulk("slow")))
        stage.reply(from: 3 - first, .bulk("late"))
        #expect(stage.faults == [])
    }

    @Test func `a node that is silent gets nothing while there is another`() {
        var stage = Stage.ready([1, 2])
        _ = stage.call("SET", "a", "1")
        let silent = stage.busy([1, 2])[0]
        stage.pass(ms: 600)
        for _ in 0..<4 { _ = stage.call("SET", "b", "1") }
        #expect(stage.commands(at: silent).count == 1)
        #expect(stage.commands(at: 3 - silent).count == 4)
    }

    // MARK: Ends

    @Test func `every call ends by its deadline, and says what may have happened`() {
        var stage = Stage([1])
        let unsent = stage.call("SET", "a", "1", timeoutMs: 100)
        stage.lose(1)
        stage.pass(ms: 100)
        #expect(stage.error(unsent)?.code == .timedOut)
        #expect(stage.error(unsent)?.outcome == .notDone)
        #expect(stage.error(unsent)?.message.contains("connection refused") == true)

        stage = Stage.ready([1])
        let write = stage.call("SET", "a", "1", timeoutMs: 100)
        let read = stage.call("GET", "a", isRead: true, timeoutMs: 200)
        stage.pass(ms: 200)
        #expect(stage.error(write)?.outcome == .unknown)
        #expect(stage.error(read)?.outcome == .notDone)
        // Their replies come all the same, and are for nobody else.
        let next = stage.call("GET", "b", isRead: true)
        stage.reply(from: 1, .ok)
        stage.reply(from: 1, .bulk("of a"))
        #expect(stage.answers[next] == nil)
        stage.reply(from: 1, .bulk("of b"))
        #expect(stage.answers[next] == .success(.bulk("of b")))
    }

    @Test func `who stops waiting is told at once`() {
        var stage = Stage([1])
        let call = stage.call("SET", "a", "1")
        stage.apply(.cancelled(call))
        #expect(stage.error(call)?.outcome == .notDone)
        stage.greet(1)
        #expect(stage.commands(at: 1) == [])
        let sent = stage.call("SET", "a", "2")
        stage.apply(.cancelled(sent))
        stage.apply(.cancelled(sent))
        #expect(stage.error(sent)?.outcome == .unknown)
        #expect(stage.faults == [])
    }

    @Test func `a wrong password is told at once, not after a time-out`() {
        var stage = Stage([1, 2])
        let call = stage.call("GET", "a", isRead: true)
        for node in [1, 2] {
            #expect(stage.answers[call] == nil)
            if let connection = stage.connection(to: node) { stage.apply(.connected(connection)) }
            stage.reply(from: node, .error("WRONGPASS invalid username-password pair"))
        }
        #expect(stage.error(call)?.code == .wrongPassword)
    }

    @Test func `past the bound calls are refused, and none before it`() {
        var stage = Stage([1], callsMax: 3)
        let calls = (0..<4).map { _ in stage.call("SET", "a", "1") }
        #expect(stage.answers.count == 1)
        #expect(stage.error(calls[3])?.code == .busy)
        #expect(stage.error(calls[3])?.isRetryable == true)
    }

    @Test func `a connection takes so many calls, the rest wait their turn`() {
        var stage = Stage.ready([1])
        for index in 0..<Link.callsMax - 100 { _ = stage.call("SET", "a", "\(index)") }
        #expect(stage.commands(at: 1).count == Link.callsMax - 100)
        stage = Stage.ready([1])
        let large = String(repeating: "x", count: Link.sizeMax)
        for value in [large, "second", "third"] { _ = stage.call("SET", "a", value) }
        #expect(stage.commands(at: 1).count == 1)
        stage.reply(from: 1, .ok)
        #expect(stage.commands(at: 1) == ["SET a second", "SET a third"])
    }

    @Test func `closing waits for what is under way, and takes nothing more`() {
        var stage = Stage.ready([1])
        let before = stage.call("SET", "a", "1")
        stage.apply(.closed)
        let after = stage.call("SET", "a", "2")
        #expect(stage.error(after)?.code == .closed)
        #expect(!stage.hasStopped)
        stage.reply(from: 1, .ok)
        #expect(stage.answers[before] == .success(.ok))
        #expect(stage.hasStopped)
        #expect(stage.dialled.isEmpty)
        let last = stage.call("GET", "a")
        #expect(stage.error(last)?.code == .closed)
    }

    @Test(arguments: ["hello", "$-2\r\n", "*99999999999\r\n", ":1\r\n:2\r\n", "+OK\r\n+OK\r\n"])
    func `a node that makes no sense is left and dialled again`(text: String) throws {
        var stage = Stage.ready([1])
        let call = stage.call("SET", "a", "1")
        let connection = try #require(stage.connection(to: 1))
        stage.apply(.received(connection, Array((text + "\r\n").utf8)))
        #expect(stage.connection(to: 1) == nil)
        #expect(stage.answers[call] != nil)
        stage.pass(ms: 100)
        #expect(stage.connection(to: 1) != nil)
    }
}
