internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP
internal import MartletSessions

/// A client's connection to a `ClientSession`: both ends of a byte stream without delay. It ends
/// with the node's process.
final class ClientConnection: ClientStream {
    /// A command that has been sent.
    struct Command {
        let words: [[UInt8]]
        let sentNs: UInt64
        /// The client's name for it.
        let tag: Int
        /// Its number in `Cluster.clients`, if it is an observed command on one key.
        var request: UInt64?
    }

    /// Its index among all connections of the run.
    let place: Int
    let node: Int
    let loop: Int
    let wanted: ConsistencyOverride
    /// Whether the checkers of single keys see its requests.
    let isObserved: Bool
    weak var host: SessionHost?
    weak var session: ClientSession?

    var commands: [Command] = []
    private var answeredCount = 0
    private var unread: [UInt8] = []
    private var parser = ReplyParser()
    /// The replies that the client has not taken yet.
    var answered: [(tag: Int, words: [[UInt8]], reply: Reply)] = []
    /// Called when the last outstanding reply has arrived.
    var onIdle: (() -> Void)?
    /// Called with what arrives while no command is outstanding.
    var onMessage: ((Reply) -> Void)?
    var isBroken = false
    /// Whether the client has stopped reading.
    var isStalled = false
    private var unsent: [UInt8] = []

    init(place: Int, node: Int, loop: Int, _ wanted: ConsistencyOverride, isObserved: Bool) {
        (self.place, self.node, self.loop) = (place, node, loop)
        (self.wanted, self.isObserved) = (wanted, isObserved)
    }

    /// Commands that the client has sent and has no reply to.
    var openCount: Int { commands.count - answeredCount }

    var isBusy: Bool { !isBroken && openCount > 0 }

    func send(_ command: Command) {
        commands.append(command)
        ReplyEncoder(version: .two).encode(.array(command.words.map { .bulk($0) }), into: &unread)
    }

    /// Has the session read in its loop's next pass.
    func wake() {
        guard !unread.isEmpty else { return }
        host?.post { [self] in
            guard !isBroken, !isReadingPaused, !unread.isEmpty else { return }
            let bytes = exchange(&unread, with: [])
            host?.readClocks()
            session?.streamReceived(bytes.span)
        }
    }

    /// The client reads. A fault may end the process as soon as it has seen a reply.
    func takeReplies(in cluster: Cluster) {
        while !isBroken, case .reply(let reply) = parser.next() {
            guard openCount > 0 else {
                if onMessage?(reply) == nil { cluster.violations.append("a reply has no command") }
                continue
            }
            let command = commands[answeredCount]
            answeredCount += 1
            if let number = command.request { cluster.answer(number, reply) }
            answered.append((command.tag, command.words, reply))
            if openCount == 0 { onIdle.take()?() }
        }
    }

    /// The client reads again.
    func endStall() {
        host?.post { [self] in
            isStalled = false
            write(exchange(&unsent, with: []))
            if !isBroken { session?.streamDrained() }
        }
    }

    // MARK: ClientStream

    var peerAddress: String { "client:\(place)" }
    var localAddress: String { "node:\(node)" }
    var socketPath: String? { nil }
    var descriptor: Int32 { -1 }
    var isPlaintext: Bool { true }
    var queuedBytes: Int { unsent.count }
    var tookNs: UInt64 { 0 }
    var isClosed: Bool { isBroken }
    private(set) var isReadingPaused = false

    func isFullRead(of count: Int) -> Bool { false }

    func pauseReading() { isReadingPaused = true }

    func resumeReading() {
        isReadingPaused = false
        wake()
    }

    func write(_ bytes: [UInt8]) {
        guard !isStalled else { return unsent += bytes }
        parser.append(bytes)
        host?.written.append(self)
    }

    /// Either end may close.
    func close() {
        guard !isBroken else { return }
        (isBroken, onIdle, onMessage) = (true, nil, nil)
        host?.post { [self] in session?.streamClosed() }
    }

    func closeWhenDrained() { host?.post { [self] in close() } }

    func closeWhenHeard(bytesMax: Int) { closeWhenDrained() }
}
