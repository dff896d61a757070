internal import Glibc
internal import MartletRESP
internal import Synchronization

/// The network's thread: hands every event to the switchboard and carries out what that says.
final class NetworkLoop {
    private let inbox: Inbox
    private let board: SocketCarrier.Board
    private let observer: (any ClientObserver)?
    private let transport: TransportMaker?
    private var switchboard: Switchboard
    private var sockets: [Socket] = []
    private var answers: [CallID: Inbox.Answer] = [:]
    private var closers: [CheckedContinuation<Void, Never>] = []
    private var chunk = [UInt8](repeating: 0, count: Socket.chunkSize)
    private var isOver = false

    init(
        _ settings: Switchboard.Settings, _ inbox: Inbox, _ board: SocketCarrier.Board,
        _ observer: (any ClientObserver)?, _ transport: TransportMaker?
    ) {
        self.inbox = inbox
        self.board = board
        self.observer = observer
        self.transport = transport
        switchboard = Switchboard(settings)
    }

    func run() {
        apply(.woken)
        while !isOver {
            for message in inbox.take() { receive(message) }
            if switchboard.wakeNs <= monotonicNs() { apply(.woken) }
            for socket in sockets { socket.flush() }
            if !isOver { sleep() }
        }
        inbox.end()
        for closer in closers { closer.resume() }
    }

    private func receive(_ message: Inbox.Message) {
        switch message {
        case .call(let id, let command, let deadlineNs, let answer):
            answers[id] = answer
            apply(.called(id, command, deadlineNs: deadlineNs))
        case .cancel(let id): apply(.cancelled(id))
        case .release(let lease): apply(.released(lease))
        case .hello(let hello): apply(.helloChanged(hello))
        case .resolved(let connection, let addresses):
            guard let socket = sockets.first(where: { $0.connection == connection }) else { return }
            connect(socket, to: addresses)
        case .lost(let connection, let reason): apply(.lost(connection, reason))
        case .close(let closer):
            if let closer { closers.append(closer) }
            apply(.closed)
        }
    }

    /// Waits until something can be read or written, or has to be done.
    private func sleep() {
        let nowNs = monotonicNs()
        let wakeNs = max(nowNs, switchboard.wakeNs)
        // Rounded up, or the last millisecond would be spent in circles.
        let ms = inbox.mayRest() ? min((wakeNs - nowNs) / 1_000_000 + 1, 60_000) : 0
        var waits = [pollfd(fd: inbox.wakeDescriptor, events: Int16(POLLIN), revents: 0)]
        let polled = sockets.filter { $0.descriptor >= 0 }
        for socket in polled {
            waits.append(
                pollfd(fd: socket.descriptor, events: Int16(socket.interest), revents: 0))
        }
        guard unsafe poll(&waits, nfds_t(waits.count), Int32(ms)) > 0 else { return }
        if waits[0].revents != 0 { inbox.silence() }
        for (socket, wait) in zip(polled, waits.dropFirst())
        where wait.revents != 0 && wait.fd == socket.descriptor {
            react(socket.proceed(&chunk), of: socket)
        }
    }

    private func react(_ event: Socket.Event, of socket: Socket) {
        switch event {
        case .none: break
        case .connected: apply(.connected(socket.connection))
        case .received(let bytes): apply(.received(socket.connection, bytes))
        case .lost(let reason): apply(.lost(socket.connection, reason))
        }
    }

    // MARK: Effects

    private func apply(_ event: Switchboard.Event) {
        switchboard.apply(event, nowNs: monotonicNs())
        switchboard.takeEffects(carryOut)
    }

    private func carryOut(_ effect: Switchboard.Effect) {
        switch effect {
        case .dial(let connection, let endpoint, let attempt):
            let transport = transport?(endpoint.host, endpoint.port)
            dial(Socket(connection, attempt: attempt, transport), endpoint)
        case .send(let connection, let bytes):
            let event = sockets.first { $0.connection == connection }?.write(bytes)
            if case .lost(let reason) = event { inbox.post(.lost(connection, reason)) }
        case .hangUp(let connection): sockets.removeAll { $0.connection == connection }
        case .answer(let id, let result):
            answers.removeValue(forKey: id)?.resume(returning: result)
        case .publish(let table): board.slots.withLock { $0 = table }
        case .tell(let event): observer?.eventHappened(event)
        case .stop: isOver = true
        }
    }

    private func dial(_ socket: Socket, _ endpoint: Endpoint) {
        let connection = socket.connection
        sockets.append(socket)
        if case .success(let addresses) = ResolvedAddress.list(of: endpoint, isNumber: true) {
            return connect(socket, to: .success(addresses))
        }
        do {
            try startThread { [inbox] in
                inbox.post(
                    .resolved(connection, ResolvedAddress.list(of: endpoint, isNumber: false)))
            }
        } catch {
            inbox.post(.resolved(connection, .failure(error)))
        }
    }

    private func connect(_ socket: Socket, to addresses: Result<[ResolvedAddress], Problem>) {
        switch addresses {
        // What is lost at once is told like all else: by a message, not within an effect.
        case .failure(let problem): inbox.post(.lost(socket.connection, problem.description))
        case .success(let addresses):
            if case .lost(let reason) = socket.connect(to: addresses) {
                inbox.post(.lost(socket.connection, reason))
            }
        }
    }
}
