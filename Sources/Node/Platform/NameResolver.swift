internal import Glibc
internal import Synchronization

/// Resolves host names for all loops of a process, so that a hanging lookup delays nothing else.
///
/// getaddrinfo(3) blocks and cannot be interrupted. Each name therefore has at most one lookup in
/// flight, on a detached thread of its own, and callers only ever stop waiting for it. The last
/// answer for each name is kept as a fallback. Any thread.
public final class NameResolver: Sendable {
    /// Numeric addresses in the order to try them, or why there are none.
    public typealias Answer = Result<[String], PlatformError>

    public static let shared = NameResolver()

    /// Bounds the threads and the remembered names.
    static let namesMax = 1024

    /// A caller's place in the wait for a lookup.
    struct Wait {
        let name: String
        let id: UInt64
        /// How long the lookup has been in flight.
        let elapsedMs: UInt64
        let lastKnown: [String]
    }

    enum Start {
        case answered(Answer)
        case waiting(Wait)
    }

    private struct Entry {
        var addresses: [String] = []
        var freshUntilMs: UInt64 = 0
        var usedMs: UInt64 = 0
        /// When the lookup in flight began.
        var startedMs: UInt64?
        var waiters: [UInt64: @Sendable (Answer) -> Void] = [:]
    }

    private struct State {
        var entries: [String: Entry] = [:]
        var nextID: UInt64 = 0
        var observer: (@Sendable () -> Void)?
    }

    /// Blocks.
    let lookUp: @Sendable (String) -> Answer
    private let freshMs: UInt64
    private let state = Mutex(State())

    /// - Parameters:
    ///   - freshMs: how long an answer is used without a new lookup. The default exceeds the pause
    ///     between a link's attempts, so an answer that was too late for one serves the next.
    ///   - lookUp: replaces the system's resolver.
    public init(freshMs: UInt64 = 1500, lookUp: (@Sendable (String) -> Answer)? = nil) {
        self.freshMs = freshMs
        self.lookUp = lookUp ?? { Self.askSystem(for: $0) }
    }

    /// The last answer for each name.
    public var lastKnown: [String: [String]] {
        state.withLock { $0.entries.mapValues(\.addresses).filter { !$0.value.isEmpty } }
    }

    /// Takes answers of an earlier run as fallbacks, and from now on calls `changed` on a lookup's
    /// thread whenever `lastKnown` has changed.
    public func restore(_ known: [String: [String]], changed: @escaping @Sendable () -> Void) {
        state.withLock { state in
            state.observer = changed
            for (name, addresses) in known where state.entries.count < Self.namesMax {
                if state.entries[name] == nil { state.entries[name] = Entry(addresses: addresses) }
            }
        }
    }

    /// Blocks until the name is resolved or its lookup has been in flight for `limitMs`. Without an
    /// answer it returns the last known addresses, if any.
    public func addresses(of name: String, withinMs limitMs: UInt64) -> [String] {
        let answer = Latch<Answer>()
        switch resolve(name, finished: { answer.open($0) }) {
        case .answered(let answer): return (try? answer.get()) ?? []
        case .waiting(let wait):
            defer { cancel(wait) }
            let found = answer.wait(timeoutMs: limitMs - min(limitMs, wait.elapsedMs))
            return (try? found?.get()) ?? wait.lastKnown
        }
    }

    /// Answers from a recent lookup, or else calls `finished` later on another thread, unless the
    /// wait is cancelled.
    func resolve(_ name: String, finished: @escaping @Sendable (Answer) -> Void) -> Start {
        let nowMs = Self.nowMs
        let (start, isNew): (Start, Bool) = state.withLock { state in
            guard var entry = state.entries[name] ?? Self.makeRoom(in: &state) else {
                let reason = "\(Self.namesMax) other lookups are in flight"
                return (.answered(.failure(.lookupFailed(name, reason: reason))), false)
            }
            defer { state.entries[name] = entry }
            entry.usedMs = nowMs
            if nowMs < entry.freshUntilMs { return (.answered(.success(entry.addresses)), false) }
            let isNew = entry.startedMs == nil
            let startedMs = entry.startedMs ?? nowMs
            entry.startedMs = startedMs
            state.nextID += 1
            entry.waiters[state.nextID] = finished
            let wait = Wait(
                name: name, id: state.nextID, elapsedMs: nowMs - min(nowMs, startedMs),
                lastKnown: entry.addresses)
            return (.waiting(wait), isNew)
        }
        if isNew { _ = SystemThread(name: "dns-lookup") { self.finish(name, self.lookUp(name)) } }
        return start
    }

    /// The lookup goes on, and its answer is kept for the next caller.
    func cancel(_ wait: Wait) { state.withLock { $0.entries[wait.name]?.waiters[wait.id] = nil } }

    /// An entry for a new name, at the cost of the least recently used one if need be.
    private static func makeRoom(in state: inout State) -> Entry? {
        guard state.entries.count >= namesMax else { return Entry() }
        let idle = state.entries.filter { $0.value.startedMs == nil }
        guard let oldest = idle.min(by: { $0.value.usedMs < $1.value.usedMs }) else { return nil }
        state.entries[oldest.key] = nil
        return Entry()
    }

    private func finish(_ name: String, _ answer: Answer) {
        let (waiters, observer) = state.withLock { state in
            var entry = state.entries[name] ?? Entry()
            let waiters = Array(entry.waiters.values)
            var isChanged = false
            if case .success(let addresses) = answer {
                isChanged = Set(addresses) != Set(entry.addresses)
                entry.addresses = addresses
                entry.freshUntilMs = Self.nowMs + freshMs
            }
            (entry.startedMs, entry.waiters) = (nil, [:])
            state.entries[name] = entry
            return (waiters, isChanged ? state.observer : nil)
        }
        for waiter in waiters { waiter(answer) }
        observer?()
    }

    private static var nowMs: UInt64 { SystemClock.monotonicNs() / 1_000_000 }

    private static func askSystem(for name: String) -> Answer {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var answer: UnsafeMutablePointer<addrinfo>?
        let status = unsafe getaddrinfo(name, nil, &hints, &answer)
        guard status == 0 else {
            if status == EAI_NONAME { return .failure(.hostNotFound(name)) }
            let reason = unsafe String(cString: gai_strerror(status))
            return .failure(.lookupFailed(name, reason: reason))
        }
        defer { unsafe freeaddrinfo(answer) }
        return .success(unsafe NativeAddress.list(answer).map(\.scopedHost))
    }
}
