internal import MartletEssentials
internal import MartletRESP

/// The client sessions of one loop, by number. Confined to its loop.
struct SessionTable {
    private var sessions: [ClientSession?] = []
    private var free: [Int] = []
    /// Closed sessions that keep their numbers, because they still get replies for orphaned plans.
    private(set) var lingering: [ClientSession] = []
    /// Where the sequence numbers of the next session in a place begin: after those of the last, so
    /// that a late reply finds nobody.
    private var firstSequences: [UInt32] = []
    private let dirty = DirtySessions()
    private(set) var count = 0
    let listings = ClientListings()
    /// The pass in which no more clients could be closed to make room: see `relieveClients`.
    var fruitlessReliefNs: UInt64 = 0

    mutating func add(
        _ stream: any ClientStream, desk: ClientDesk
    ) -> ClientSession {
        for session in lingering where !session.hasOrphans { recycle(session) }
        lingering.removeAll { !$0.hasOrphans }
        let index = free.popLast() ?? sessions.count
        if index == sessions.count {
            sessions.append(nil)
            firstSequences.append(0)
        }
        let session = ClientSession(
            index: index, firstSequence: firstSequences[index], stream, desk: desk,
            dirty: dirty)
        sessions[index] = session
        count += 1
        return session
    }

    mutating func forget(_ session: ClientSession) {
        invariant(sessions[session.index] === session, "a session left its table twice")
        sessions[session.index] = nil
        count -= 1
        if !session.hasOrphans { recycle(session) } else { lingering.append(session) }
    }

    private mutating func recycle(_ session: ClientSession) {
        firstSequences[session.index] = session.pending.nextSequence &+ 1
        free.append(session.index)
    }

    func complete(_ number: UInt64, _ reply: Reply) {
        let number = RequestNumber(rawValue: number)
        session(of: number)?.complete(number.sequence, reply)
    }

    /// Who has made the request, if that is still there. For the hot path: whoever calls a session
    /// from here copies the table first, since that may change it.
    @inline(__always)
    func session(of number: RequestNumber) -> ClientSession? {
        guard number.session < sessions.count else { return nil }
        return sessions[number.session] ?? lingering.first { $0.index == number.session }
    }

    /// Whether the client that asked for this is still there.
    func isWaiting(for number: UInt64) -> Bool {
        let number = RequestNumber(rawValue: number)
        guard number.session < sessions.count, let session = sessions[number.session]
        else { return false }
        return session.isWaiting(for: number.sequence)
    }

    /// The sessions in the next `count` places from `start` on, and where it goes on.
    func page(from start: Int, count: Int) -> (sessions: [ClientSession], next: Int?) {
        let end = min(sessions.count, start + count)
        guard start < end else { return ([], nil) }
        return (sessions[start..<end].compactMap { $0 }, end < sessions.count ? end : nil)
    }

    /// Lets a session take no more commands until what it has taken is answered.
    func holdBack(_ number: UInt64) {
        let session = RequestNumber(rawValue: number).session
        guard session < sessions.count else { return }
        sessions[session]?.holdBack()
    }

    /// Whether somebody goes on in another pass, however little happens until then.
    var hasMore: Bool { dirty.hasMore }
    /// Whether some have got replies since the last flush.
    var hasOutput: Bool { !dirty.sessions.isEmpty }

    /// Writes what this pass has answered, one system call a session.
    ///
    /// - Parameter turns: how long those may go on that wait for another pass; nil for not at all.
    func flush(_ turns: Turns? = nil) { dirty.flush(turns) }

    /// Lets those go on at the end of this pass that could not for the disk's sake.
    func resumeHeld() {
        for session in sessions { session?.markDirty() }
    }

    func secondPassed() {
        for session in sessions { session?.secondPassed() }
    }

    /// All sessions of the loop, in the order of their places.
    var all: [ClientSession] { sessions.compactMap { $0 } }

    mutating func discardAll() {
        dirty.discardAll()
        self = SessionTable()
    }

    func closeAll() {
        flush()
        for session in sessions { session?.close() }
    }
}

/// The sessions that have output at the end of this pass, or stopped half way in their input.
final class DirtySessions {
    fileprivate private(set) var sessions: [ClientSession] = []
    /// Those that go on at the end of a pass, once others have been read from.
    private var later: [ClientSession] = []

    /// Taken out meanwhile, and put back: a property is looked up at each access.
    func add(_ session: ClientSession) {
        var all: [ClientSession] = []
        swap(&all, &sessions)
        all.append(session)
        swap(&all, &sessions)
    }

    func discardAll() { (sessions, later) = ([], []) }

    func goOnLater(_ session: ClientSession) { later.append(session) }

    /// Whether somebody waits for another pass.
    var hasMore: Bool { !later.isEmpty }

    /// Those that are added meanwhile have their turn, too.
    func flush(_ turns: Turns?) {
        if let turns, hasMore { resume(turns) }
        while !sessions.isEmpty {
            var due: [ClientSession] = []
            swap(&due, &sessions)
            for session in due { session.flush() }
            guard sessions.isEmpty else { continue }
            due.removeAll(keepingCapacity: true)
            swap(&due, &sessions)
        }
    }

    /// One after the other, until this pass has done enough: the next begins with the rest.
    private func resume(_ turns: Turns) {
        turns.resume()
        var due: [ClientSession] = []
        swap(&due, &later)
        var count = 0
        while count < due.count, !turns.isFull {
            due[count].takeTurn()
            count += 1
        }
        later.insert(contentsOf: due[count...], at: 0)
    }
}
