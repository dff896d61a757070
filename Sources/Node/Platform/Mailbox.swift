internal import Synchronization

/// Messages from many threads to one loop: how shards talk.
///
/// Sending takes a lock, once for a message or for many. The loop is woken once per batch, swaps
/// the array for an empty one and handles the batch without the lock. Messages of one sender keep
/// their order. The mailbox has no bound: senders of new work check `count`.
public final class Mailbox<Message: Sendable>: Drainable, Sendable {
    /// A burst's array is not kept for ever: beyond this, growing anew is cheap for what it brings.
    private let spareCountMax = 16_384

    private struct State {
        var messages: [Message] = []
        /// The array of the batch before, emptied, so that steady traffic allocates nothing.
        var spare: [Message] = []
    }

    private let loop: EventLoop
    private let state = Mutex(State())
    /// Changed only under the lock.
    private let waiting = Atomic(0)
    private let handler: @Sendable (_ batch: inout [Message]) -> Void

    /// - Parameter handler: runs on the loop with every message since it last ran, and may move
    ///   them out of the array.
    public init(loop: EventLoop, handler: @escaping @Sendable (_ batch: inout [Message]) -> Void) {
        self.loop = loop
        self.handler = handler
    }

    /// Leaves a message, from any thread. After the loop has stopped, nobody takes it.
    public func send(_ message: Message) {
        let isFirst = state.withLock { state in
            state.messages.append(message)
            waiting.store(state.messages.count, ordering: .relaxed)
            return state.messages.count == 1
        }
        if isFirst { loop.submit(.drain(self)) }
    }

    /// Sends all of `messages`, and leaves that array empty.
    public func send(all messages: inout [Message]) {
        guard !messages.isEmpty else { return }
        let areFirst = state.withLock { state in
            defer { waiting.store(state.messages.count, ordering: .relaxed) }
            if state.messages.isEmpty {
                swap(&state.messages, &messages)
                return true
            }
            state.messages.append(contentsOf: messages)
            return false
        }
        if areFirst { loop.submit(.drain(self)) } else { messages.removeAll(keepingCapacity: true) }
    }

    /// Messages that wait. Takes no lock.
    public var count: Int { waiting.load(ordering: .relaxed) }

    func drain() {
        var batch: [Message] = []
        state.withLock { state in
            swap(&batch, &state.messages)
            swap(&state.messages, &state.spare)
            waiting.store(0, ordering: .relaxed)
        }
        handler(&batch)
        guard batch.count <= spareCountMax else { return }
        batch.removeAll(keepingCapacity: true)
        state.withLock { swap(&$0.spare, &batch) }
    }
}

/// A mailbox whose kind of message the loop need not know.
protocol Drainable: Sendable {
    func drain()
}
