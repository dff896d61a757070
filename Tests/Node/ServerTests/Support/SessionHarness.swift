import MartletCommands
import MartletEssentials
import MartletJobs
import MartletLogging
import MartletMembership
import MartletPlatform
import MartletRESP
import MartletRecords
import MartletSettings
import MartletTestSupport
import Synchronization
import Testing

@testable import MartletEngine
@testable import MartletServer

/// The sessions of one loop over memory streams, with the test in the role of the data plane.
///
/// A test runs as one job of the loop, so no timer fires and the loop's clock stands still.
final class SessionHarness: ClientHost {
    struct Client {
        let stream: MemoryStream
        let session: ClientSession
    }

    private actor Runner {
        nonisolated let loop: EventLoop

        nonisolated var unownedExecutor: UnownedSerialExecutor {
            unsafe loop.asUnownedSerialExecutor()
        }

        init(loop: EventLoop) { self.loop = loop }

        func run(_ body: @Sendable (SessionHarness) throws -> Void) throws {
            let harness = try SessionHarness(loop: loop)
            defer { harness.stop() }
            try body(harness)
        }
    }

    static func run(_ body: @Sendable (SessionHarness) throws -> Void) async throws {
        let loop = try EventLoop(name: "session-test")
        loop.start()
        defer { loop.stop() }
        try await Runner(loop: loop).run(body)
    }

    private let loop: EventLoop
    private let services: SessionServices
    private var clients: [Client] = []
    private var requests: [Request] = []
    /// What blocked clients have told the data plane.
    private(set) var waitRequests: [WaitRequest] = []
    var isStorageBehind = false
    private(set) lazy var desk = ClientDesk(
        index: 0, loop: loop, node: services, host: self,
        rules: services.configuration.current.rules(topology))

    private init(loop: EventLoop) throws {
        self.loop = loop
        services = try SessionServices(now: loop.now)
        desk.configure(services.configuration.current)
    }

    private func stop() {
        desk.sessions.closeAll()
        settle()
        services.workers.shutdown()
    }

    func connect() throws -> Client {
        let seat = try #require(services.clients.add(max: 100))
        let stream = MemoryStream()
        let client = Client(stream: stream, session: desk.sessions.add(stream, seat, desk: desk))
        clients.append(client)
        return client
    }

    func send(_ commands: [String], from client: Client) {
        client.stream.send(commands)
        settle()
    }

    /// The keys of the requests that are not answered yet, oldest first.
    var requestedKeys: [String] { requests.map { String(decoding: $0.key.bytes, as: UTF8.self) } }

    /// Answers the oldest request for `key`.
    func answer(_ key: String, _ reply: Reply) throws {
        let index = try #require(requestedKeys.firstIndex(of: key))
        guard case .client(let number) = requests.remove(at: index).origin else {
            Issue.record("a session's request does not name its client")
            return
        }
        desk.sessions.complete(number, reply)
        settle()
    }

    /// The oldest request that is not answered yet, as a command.
    var nextCommand: String? {
        requests.first.map { request in
            KeyRequest(key: request.key.bytes, operation: request.operation).arguments
                .map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
        }
    }

    /// Sends a notice to the client that has joined the key's line last.
    func notify(_ kind: WaitNotice.Kind, _ key: String) throws {
        let request = try #require(waitRequests.last { $0.key.bytes == Array(key.utf8) })
        desk.notify(WaitNotice(kind: kind, waiter: request.waiter, key: request.key))
        settle()
    }

    /// Runs passes of the loop until nothing is left to do.
    func settle() {
        var hasWorked = true
        while hasWorked {
            hasWorked = false
            for client in clients where client.stream.poll(client.session) { hasWorked = true }
            for work in services.takePosted() {
                work(desk)
                hasWorked = true
            }
            desk.turns.endPass { _ in 0 }
            desk.sessions.flush(desk.turns)
            // A flush may resume reading, close a stream or post work.
            for client in clients where client.stream.poll(client.session) { hasWorked = true }
            hasWorked = hasWorked || desk.sessions.hasMore || services.hasPosted
        }
    }

    // MARK: ClientHost

    private var janitor = TransactionJanitor(
        node: NodeNumber(rawValue: 1), run: 1, loop: 0, sweeps: false)

    func nextTransactionID() -> TransactionID { janitor.nextID() }

    func note(_ aftermath: Transaction.Aftermath) { janitor.note(aftermath) }

    let number = NodeNumber(rawValue: 1)
    let topology = Topology.founded(
        by: MemberDescription(
            id: UniqueID(high: 0, low: 1), addresses: SessionServices.ownAddresses, zone: "z",
            weight: 100),
        clusterID: UniqueID(high: 0, low: 9), n: 1, partitions: 64, featureLevel: .highest)
    let clockDefect: String? = nil
    var now: Now { loop.now }
    var keyReader: KeyReader { fatalError("the harness has no keys to scan") }

    func submit(_ request: consuming Request) { requests.append(request) }
    func submit(_ request: WaitRequest) { waitRequests.append(request) }
    func askMembers(_ words: [[UInt8]], done: @escaping (MemberReplies) -> Void) {
        done(MemberReplies())
    }
    func call(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) -> Bool { false }
    func gatherHotKeys(done: @escaping (HotKeys, Int) -> Void) { done(HotKeys(adding: []), 1) }
    func follow(_ interest: FeedInterest) {}
    func letsClientGoOn() -> Bool { !isStorageBehind }
    func canReach(_ node: NodeNumber) -> Bool { true }
    func noteForeground(ns: UInt64) {}
    func report(_ wanted: NodeReport, done: @escaping (Reply) -> Void) { done(.simple("report")) }
    func flush(stamp: UInt64, _ patience: Patience) { patience.end(.ok) }
    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void) {
        done("the harness has no control plane")
    }
}

/// A node with one loop, whose mailbox the harness empties.
private final class SessionServices: ClientServices {
    typealias Work = @Sendable (ClientDesk) -> Void

    static let ownAddresses = MemberAddresses(peer: "a:1", client: "b:1", admin: "c:1")

    let configuration = ConfigurationStore(Configuration())
    let log = Log(sink: MemorySink())
    let nodeID = UniqueID(high: 0, low: 1)
    let startedAt: Now
    let clients = ClientRegistry()
    let logins = LoginGuard()
    let access: NodeAccess
    let slowlog = Slowlog()
    let channels = ChannelHub()
    let scripts: ScriptStore
    let clusterTimeUs: UInt64 = 1
    let feedLeases = FeedLeases()
    let trackedKeys = TrackedKeys()
    let tls: NodeTLS
    let addresses = PeerAddresses(
        own: NodeNumber(rawValue: 1), at: SessionServices.ownAddresses, seeds: [])
    let workers = WorkerPool(name: "session-test", threads: 1, queueMax: 1)
    let shardCount = 1
    let requestStop: @Sendable () -> Void = {}
    private let posted = Mutex<[Work]>([])

    init(now: Now) throws {
        startedAt = now
        scripts = ScriptStore(storage: nil, writer: workers, log: log)
        access = try NodeAccess(configuration, log)
        tls = try NodeTLS(configuration, peerHost: "a", log)
    }

    var hasPosted: Bool { posted.withLock { !$0.isEmpty } }

    func takePosted() -> [Work] { posted.withLock { exchange(&$0, with: []) } }

    func discard(_ value: some Sendable) {}

    func run(
        _ command: KeysCommand, isWanted: @escaping @Sendable () -> Bool,
        done: @escaping @Sendable (Reply) -> Void
    ) { done(.error("ERR the harness runs no jobs")) }

    func answer(_ number: UInt64, _ reply: Reply) {
        onDesk(0) { $0.sessions.complete(number, reply) }
    }

    func onDesk(_ loop: Int, _ work: @escaping Work) { posted.withLock { $0.append(work) } }

    func gather<Part: Sendable>(
        origin: Int, _ collect: @escaping @Sendable (ClientDesk) -> Part,
        done: @escaping @Sendable (ClientDesk, [Part]) -> Void
    ) {
        onDesk(0) { done($0, [collect($0)]) }
    }
}
