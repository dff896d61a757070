internal import Glibc
internal import MartletRESP
internal import Synchronization

/// What anybody tells the network's thread, and how it is woken for that. Any thread.
final class Inbox: Sendable {
    typealias Answer = CheckedContinuation<Result<MartletRESP.Reply, ClientError>, Never>

    enum Message: Sendable {
        case call(CallID, Command, deadlineNs: UInt64, Answer)
        case cancel(CallID)
        case release(Lease.ID)
        case hello([UInt8])
        case resolved(ConnectionID, Result<[ResolvedAddress], Problem>)
        case lost(ConnectionID, String)
        case close(CheckedContinuation<Void, Never>?)
    }

    private struct State {
        var messages: [Message] = []
        /// Whether the thread will look here before it sleeps.
        var isAwake = true
        /// Nobody will read any more.
        var isOver = false
    }

    private let state = Mutex(State())
    private let calls = Atomic<UInt64>(0)
    /// Becomes readable to end the thread's sleep.
    let wakeDescriptor: Int32
    private let ringDescriptor: Int32

    init() throws(Problem) {
        var ends: [Int32] = [-1, -1]
        let kind = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
        guard unsafe socketpair(AF_UNIX, kind, 0, &ends) == 0 else { throw Problem() }
        (wakeDescriptor, ringDescriptor) = (ends[0], ends[1])
    }

    deinit {
        close(wakeDescriptor)
        close(ringDescriptor)
    }

    func newCall() -> CallID {
        CallID(rawValue: calls.add(1, ordering: .relaxed).newValue)
    }

    /// After the end whoever waits for something is told at once.
    func post(_ message: Message) {
        let (isOver, wasAwake) = state.withLock { state in
            guard !state.isOver else { return (true, true) }
            state.messages.append(message)
            return (false, exchange(&state.isAwake, with: true))
        }
        if isOver { Self.refuse(message) }
        guard !wasAwake else { return }
        // Not under the lock: it is the first thing that the thread asks for.
        var byte: UInt8 = 0
        _ = unsafe write(ringDescriptor, &byte, 1)
    }

    func take() -> [Message] {
        state.withLock { state in
            defer { state.messages = [] }
            return state.messages
        }
    }

    /// Whether the thread may sleep: then whoever posts something wakes it.
    func mayRest() -> Bool {
        state.withLock { state in
            state.isAwake = !state.messages.isEmpty
            return !state.isAwake
        }
    }

    /// The thread was woken for a message. Who woke it has left one byte.
    func silence() {
        var byte: UInt8 = 0
        _ = unsafe read(wakeDescriptor, &byte, 1)
    }

    func end() {
        let rest = state.withLock { state in
            state.isOver = true
            defer { state.messages = [] }
            return state.messages
        }
        for message in rest { Self.refuse(message) }
    }

    private static func refuse(_ message: Message) {
        switch message {
        case .call(_, _, _, let answer):
            answer.resume(
                returning: .failure(ClientError(.closed, "the client is closed", .notDone)))
        case .close(let waiter): waiter?.resume()
        case .cancel, .release, .hello, .resolved, .lost: break
        }
    }
}
