internal import Glibc
internal import MartletEssentials
internal import MartletPlatform
internal import Synchronization

/// Who is connected to the admin port, and since when they have been asking or being answered.
///
/// libmicrohttpd ends only those that do nothing, and takes nobody in once all places are taken: a
/// byte now and then would hold one for ever. So everything has its time here, a newcomer takes the
/// place of whoever has been asking longest, and some places are for probes alone: an orchestrator
/// that is not answered ends the node. Any thread.
final class HTTPConnections: Sendable {
    /// Scrapers, browsers and admins are few; each connection costs a thread.
    static let countMax = 64
    static let burstCountMax = 2 * countMax
    /// Connections from which on a newcomer takes somebody's place.
    static let crowdedCount = countMax - 8
    /// Requests being answered at once, other than probes.
    static let answersMax = crowdedCount - 8
    /// For a request to arrive as a whole, or for the next one of a connection to begin.
    static let askingMsMax: UInt64 = 10_000
    /// For an answer to be made and taken.
    static let answeringMsMax: UInt64 = 60_000

    private struct Connection {
        let key: UInt
        let descriptor: Int32
        var isAnswered = false
        /// Its thread has yet to notice that it is over.
        var isCut = false
        var sinceMs: UInt64
    }

    private let connections = Mutex<[Connection]>([])
    /// Descriptors that libmicrohttpd has been given and has not begun to serve.
    private let expected = Mutex<Set<Int32>>([])

    /// Whether there is room for another connection. A burst may exceed `countMax` until the
    /// connections that it has displaced are gone.
    func expect(_ descriptor: Int32) -> Bool {
        let open = count
        return expected.withLock { expected in
            guard open + expected.count < Self.burstCountMax else { return false }
            expected.insert(descriptor)
            return true
        }
    }

    var count: Int { connections.withLock { $0.count } }

    /// Whether none is open or about to be.
    var isEmpty: Bool { expected.withLock { $0.isEmpty } && count == 0 }

    /// - Parameter key: tells the connection from others that are open.
    func begin(_ key: UInt, descriptor: Int32, nowMs: UInt64) {
        connections.withLock { all in
            if all.count(where: { !$0.isCut }) >= Self.crowdedCount {
                let asking = all.indices.filter { !all[$0].isAnswered && !all[$0].isCut }
                let oldest = asking.min { all[$0].sinceMs < all[$1].sinceMs }
                if let oldest { Self.cut(&all[oldest]) }
            }
            all.append(Connection(key: key, descriptor: descriptor, sinceMs: nowMs))
        }
        expected.withLock { _ = $0.remove(descriptor) }
    }

    /// To be called before the descriptor is closed, which may then be somebody else's.
    func end(_ key: UInt) { connections.withLock { all in all.removeAll { $0.key == key } } }

    /// A request has arrived. False when it has to be refused: too many others are being answered.
    func beginAnswer(_ key: UInt, isProbe: Bool, nowMs: UInt64) -> Bool {
        connections.withLock { all in
            let isAdmitted = isProbe || all.count(where: \.isAnswered) < Self.answersMax
            if let index = all.firstIndex(where: { $0.key == key }) {
                all[index].isAnswered = true
                all[index].sinceMs = nowMs
            }
            return isAdmitted
        }
    }

    /// The answer was taken, or the request given up: the connection may bring another.
    func endAnswer(_ key: UInt, nowMs: UInt64) {
        connections.withLock { all in
            guard let index = all.firstIndex(where: { $0.key == key }) else { return }
            all[index].isAnswered = false
            all[index].sinceMs = nowMs
        }
    }

    /// Ends those whose time is over.
    func sweep(nowMs: UInt64) {
        connections.withLock { all in
            for index in all.indices {
                let msMax = all[index].isAnswered ? Self.answeringMsMax : Self.askingMsMax
                if nowMs >= all[index].sinceMs + msMax { Self.cut(&all[index]) }
            }
        }
    }

    /// The connection's thread notices, and ends it.
    private static func cut(_ connection: inout Connection) {
        connection.isCut = true
        shutdown(connection.descriptor, Int32(SHUT_RDWR))
    }
}
