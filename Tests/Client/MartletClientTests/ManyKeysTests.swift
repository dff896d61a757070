import MartletRESP
import Testing

@testable import MartletClient

@Suite struct ManyKeysTests {
    private let slots = SlotTable(
        Cluster.slots([(0...5000, [1, 2]), (5001...16383, [2, 1])]), from: Cluster.node(1))

    @Test func `keys are divided among the first of their replicas`() {
        // The slots of "a", "b", "c" and "d" are 15495, 3300, 7365 and 11298.
        let parts = MultiGet.divide(["a", "b", "c", "b", "d"], by: slots)
        #expect(
            parts == [
                Part(node: Cluster.node(2), places: [0, 2, 4]),
                Part(node: Cluster.node(1), places: [1, 3]),
            ])
        #expect(MultiGet.divide(["a", "b"], by: nil).map(\.places) == [[0, 1]])
        #expect(MultiGet.divide([], by: slots) == [])
    }

    @Test func `values come back in the order of their keys`() async throws {
        let client = Martlet(carrier: Echo(slots: slots))
        let keys: [Key] = ["a", "b", "c", "b", "d"]
        #expect(try await client.mget(keys) == ["a", "b", "c", "b", "d"])
        #expect(try await client.mget([]) == [])
    }

    @Test(arguments: [3, 40, 1000])
    func `long reads are split until their replies fit`(countMax: Int) async throws {
        let client = Martlet(carrier: Echo(slots: nil, countMax: countMax), timeout: .seconds(600))
        let names = (0..<300).map { "k\($0)" }
        #expect(try await client.mget(names.map { Key($0) }) == names)
        var pipeline = Pipeline()
        for name in names { pipeline.get(Key(name)) }
        #expect(try await client.execute(pipeline).map(\.text) == names)
    }

    @Test func `batches grow only while values are small`() {
        var window = BatchWindow()
        window.noteAnswer(largest: 100)
        #expect(window.count == 256)
        window.noteAnswer(largest: 1 << 20)
        #expect(window.count == 8)
    }

    @Test func `a long reply that cannot be split gets a connection of its own`() async throws {
        let recorder = Recorder([.array([]), .array([])])
        let keys = (0..<33).map { Key("k\($0)") }
        _ = try await Martlet(carrier: recorder).command(words: ["MGET"] + keys, isRead: true)
        var pipeline = Pipeline()
        pipeline.incr("count")
        for key in keys { pipeline.get(key) }
        _ = try await Martlet(carrier: recorder).execute(pipeline)
        #expect(recorder.commands.map(\.lease?.role) == [.only, .only])
    }

    @Test func `one part that fails fails all`() async {
        let replies = [
            Reply.array([.bulk("1")]), .error("NOQUORUM 1 of 2 replicas can be reached"),
        ]
        let client = Martlet(carrier: Recorder(replies, slots: slots))
        await #expect(throws: ClientError.self) { try await client.mget(["a", "b"]) }
    }

    @Test func `too few values are an error`() async {
        let client = Martlet(carrier: Recorder([.array([.bulk("1")])]))
        await #expect(throws: ClientError.self) { try await client.mget(["a", "b"]) }
    }

    @Test func `a scan goes on to the end, through empty pages`() async throws {
        let pages: [(String, [String])] = [("7", ["a", "b"]), ("9", []), ("0", ["c"])]
        let recorder = Recorder(
            pages.map { next, keys in
                .array([.bulk(next), .array(keys.map { .bulk($0) })])
            })
        var found: [Key] = []
        for try await key in Martlet(carrier: recorder).scan(pageCount: 2) {
            found.append(key)
        }
        #expect(found == ["a", "b", "c"])
        #expect(recorder.texts == [0, 7, 9].map { "DGLOBAL SCAN \($0) COUNT 2" })
    }
}

/// Every key has its own name as its value.
private struct Echo: Carrier {
    let slots: SlotTable?
    /// A longer reply closes the connection.
    var countMax = Int.max

    func carry(
        _ command: Command, within timeout: Duration
    ) async throws(ClientError) -> MartletRESP.Reply {
        let keys = Command.read(command.bytes).flatMap { $0.dropFirst() }
        guard keys.count <= countMax else { throw ClientError(.disconnected, "closed", .notDone) }
        return .array(keys.map { .bulk($0) })
    }

    func release(_ lease: Lease.ID) {}
    func setHello(_ hello: [UInt8]) {}
    func close() async {}
}
