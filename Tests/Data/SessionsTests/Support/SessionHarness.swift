import MartletCommands
import MartletEssentials
import MartletJobs
import MartletMembership
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletScripting
import Testing

@testable import MartletEngineInterface
@testable import MartletSessions

/// The sessions of one loop over memory streams, with the test in the role of the data plane.
///
/// No timer fires, and the clock stands still.
final class SessionHarness: ClientHost {
    struct Client {
        let stream: MemoryStream
        let session: ClientSession
    }

    static func run(level: FeatureLevel = .highest, _ body: (SessionHarness) throws -> Void) throws
    {
        let harness = SessionHarness(level: level)
        defer { harness.stop() }
        try body(harness)
    }

    private let loop = StoppedLoop()
    private let services = SessionServices()
    private var clients: [Client] = []
    private(set) var requests: [Request] = []
    /// What blocked clients have told the data plane.
    private(set) var waitRequests: [WaitRequest] = []
    /// What workers have been given, and `runWorkers` has not run yet.
    private var computations: [@Sendable () -> Void] = []
    var isStorageBehind = false
    var storedIntents: [TransactionDecision.Write] = []
    private(set) var instructions: [ShardInstruction] = []
    private(set) lazy var desk = ClientDesk(
        index: 0, loop: loop, node: services, host: self,
        interpreter: ScriptEngine(), settings: SessionSettings(),
        rules: ConsistencyRules(
            settings: Consistency(r: 1, w: 1, timeoutMs: 1000), topology: topology),
        start: .init(at: loop.now, wasUnclean: false), random: SeededRandom(seed: 1))

    private init(level: FeatureLevel) {
        topology = Topology.founded(
            by: MemberDescription(
                id: UniqueID(high: 0, low: 1),
                addresses: MemberAddresses(peer: "a:1", client: "b:1", admin: "c:1"), zone: "z",
                weight: 100),
            clusterID: UniqueID(high: 0, low: 9), n: 1, partitions: 64, featureLevel: level)
        var settings = SessionSettings()
        settings.consistencyMode = .available
        desk.configure(settings)
        desk.follow(desk.rules)
    }

    private func stop() {
        desk.sessions.closeAll()
        settle()
    }

    func connect() -> Client {
        let stream = MemoryStream()
        let client = Client(stream: stream, session: desk.accept(stream))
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
        desk.complete(number, reply)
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

    /// Runs what workers have been given so far, and then the loop.
    func runWorkers() {
        for work in exchange(&computations, with: []) { work() }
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
            if desk.endPass(backlog: { _ in 0 }) { hasWorked = true }
            // A flush may resume reading, close a stream or post work.
            for client in clients where client.stream.poll(client.session) { hasWorked = true }
            hasWorked = hasWorked || desk.sessions.hasMore || services.hasPosted
        }
    }

    // MARK: ClientHost

    let number = NodeNumber(rawValue: 1)
    private(set) var topology: Topology
    let isEpochConfirmed = true
    let clockDefect: String? = nil
    let queries: any QueryService = NoQueries()
    var now: Now { loop.now }

    func canReach(_ node: NodeNumber) -> Bool { true }
    func hasSilentMember(forMs ms: UInt32) -> Bool { false }
    func fitness(of node: NodeNumber) -> Fitness { .serving }
    func letsClientGoOn() -> Bool { !isStorageBehind }
    func submit(_ request: consuming Request) { requests.append(request) }
    func intents(of id: TransactionID) -> [TransactionDecision.Write] { storedIntents }
    func locate(_ key: ObjectKey) -> KeyPlace { KeyPlace() }
    func reach(ofWriteTo key: ObjectKey, _ consistency: Consistency) -> WriteReach { WriteReach() }
    var cutState = CutState()
    var isVerified = true
    var pending: [ObjectKey] = []
    func pendingKeys(in positions: ClosedRange<Position>) -> [ObjectKey] { pending }
    private(set) var unpinnedCuts: [UInt64] = []
    func unpinFiles(for cut: UInt64) { unpinnedCuts.append(cut) }
    var journalExtents: [JournalExtent]?
    func scan(_ scans: [JournalScan], done: @escaping @Sendable ([ScanOutcome]) -> Void) {
        done(scans.map { _ in .overloaded })
    }
    func takeSnapshot(done: @escaping (Reply) -> Void) -> Bool { false }
    func pinFiles(for cut: UInt64, done: @escaping @Sendable (Reply) -> Void) { done(.ok) }
    func submit(_ request: WaitRequest) { waitRequests.append(request) }
    func instruct(_ instruction: ShardInstruction) { instructions.append(instruction) }
    func readHeld(_ scan: PageScan, done: @escaping (ScanAnswer) -> Void) { done(.unreadable) }
    func serve(_ request: ReplySourceRequest, done: @escaping @Sendable (Reply) -> Void) {
        done(.null)
    }

    func compute(_ work: @escaping @Sendable () -> Void) { computations.append(work) }
    func countHeld(_ done: @escaping (KeyCount) -> Void) { done(.none) }
    func send(_ message: PeerMessage, to node: NodeNumber) -> Bool { false }
    func gatherHotKeys(done: @escaping (HotKeys, Int) -> Void) { done(HotKeys(adding: []), 1) }
    func report(_ wanted: NodeReport, done: @escaping (Reply) -> Void) { done(.simple("report")) }
    func record(_ event: SessionEvent, of session: ClientSession) {}
    func noteForeground(ns: UInt64) {}

    func run(_ command: CommandID, _ arguments: [[UInt8]], for session: ClientSession) {
        session.answer(.ok)
    }

    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void) {
        services.onDesk(0) { [harness = loop.confine(self)] desk in
            do throws(TopologyRefusal) {
                harness().topology = try harness().topology.applying(change, clusterIsEmpty: false)
                desk.follow(desk.rules)
                done(nil)
            } catch {
                done(error.description)
            }
        }
    }
}

private final class NoQueries: QueryService {
    private let reason = "ERR the harness has no indexes"

    func definition(_: [[UInt8]], token: UInt64) throws(CommandFailure) -> IndexDefinition {
        throw CommandFailure(reason)
    }

    func search(_: QueryCall, done: @escaping (Reply) -> Void) { done(.error(reason)) }
    func aggregate(_: QueryCall, done: @escaping (Reply) -> Void) { done(.error(reason)) }
    func useCursor(_: QueryCall, done: @escaping (Reply) -> Void) { done(.error(reason)) }
    func describe(_: QueryCall, done: @escaping (Reply) -> Void) { done(.error(reason)) }
    func serve(_: [[UInt8]], done: @escaping (Reply) -> Void) -> Bool { false }
}
