internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
public import MartletRESP

/// A node's jobs, and its part in those of other nodes. docs/internals/jobs.md has the protocol.
///
/// A job lives in the memory of the node that has started it. Its ID begins with that node's
/// number, so any node can pass on a request about it.
///
/// Confined to its host's loop.
public final class JobBoard {
    /// The first argument of every request between boards.
    public static let peerCommand = Array("martlet.job".utf8)

    private static let runningMax = 8
    /// Ended jobs are kept for their results.
    private static let endedMax = 32
    private static let endedNsMax: UInt64 = 600_000_000_000
    private static let timeoutMs: UInt64 = 2000

    private let service: PageService
    private var host: any JobHost { service.host }
    private var jobs: [Job] = []
    private var lastSerial: UInt64 = 0

    public init(_ host: any JobHost, _ settings: JobSettings = JobSettings()) {
        service = PageService(host, settings)
    }

    private var runningCount: Int { jobs.count { $0.end == nil } }

    /// Starts a job. `done` gets the result, or at once the ID if it is asynchronous.
    ///
    /// - Parameter isWanted: whether somebody still waits for a synchronous job.
    /// - Parameter isPermitted: once false, the job ends and only administrators see it.
    public func start(
        _ spec: JobSpec, isWanted: @escaping () -> Bool = { true },
        isPermitted: @escaping () -> Bool = { true }, done: @escaping (Reply) -> Void
    ) {
        guard runningCount < Self.runningMax else {
            let text = "this node is already running \(Self.runningMax) jobs"
            return done(.error("OVERLOADED", .notDone, text))
        }
        forgetOldJobs()
        // It follows the clock, so that a restarted node does not use an ID again.
        lastSerial = max(lastSerial + 1, spec.startMs)
        let job = Job(id: "\(host.number.rawValue)-\(lastSerial)", spec, service)
        job.isPermitted = isPermitted
        jobs.append(job)
        if spec.isAsync { done(.bulk(job.id)) } else { job.client = (isWanted, done) }
        job.begin()
    }

    private func forgetOldJobs() {
        let ended = jobs.compactMap(\.end?.atNs).sorted()
        let lastNs = ended.dropLast(Self.endedMax).last ?? 0
        let nowNs = host.now.monotonicNs
        jobs.removeAll { job in
            job.end.map { $0.atNs <= lastNs || $0.atNs + Self.endedNsMax <= nowNs } ?? false
        }
    }

    // MARK: Any node's jobs

    /// Replies with the jobs of the members that answer.
    ///
    /// - Parameter user: the name of the user whose jobs are visible; nil for all.
    public func list(for user: [UInt8]?, done: @escaping (Reply) -> Void) {
        let nodes = host.topology.members.map(\.number)
        var (lists, left) = (nodes.map { _ in [Reply]() }, nodes.count)
        for (index, node) in nodes.enumerated() {
            request("jobs", id: [], user, at: node) { reply in
                if case .array(let found) = reply { lists[index] = found }
                left -= 1
                if left == 0 { done(.array(lists.flatMap(\.self))) }
            }
        }
    }

    public func status(of id: [UInt8], for user: [UInt8]?, done: @escaping (Reply) -> Void) {
        route("status", id: id, user, done: done)
    }

    public func cancel(_ id: [UInt8], for user: [UInt8]?, done: @escaping (Reply) -> Void) {
        route("cancel", id: id, user, done: done)
    }

    private static let unknown = Reply.error(
        "ERR no such job: its result has expired, or its node has restarted")

    private func route(
        _ verb: String, id: [UInt8], _ user: [UInt8]?, done: @escaping (Reply) -> Void
    ) {
        let number = Int64(decimal: Array(id.prefix { $0 != UInt8(ascii: "-") }))
        guard
            let member = host.topology.members.first(where: { Int64($0.number.rawValue) == number })
        else { return done(Self.unknown) }
        request(verb, id: id, user, at: member.number) {
            done($0 ?? .error("NOQUORUM", .notDone, "the job's node cannot be reached"))
        }
    }

    private func request(
        _ verb: String, id: [UInt8], _ user: [UInt8]?, at node: NodeNumber,
        done: @escaping (Reply?) -> Void
    ) {
        let words = [Self.peerCommand, Array(verb.utf8), id] + (user.map { [$0] } ?? [])
        guard node != host.number else { return serve(words, done: done) }
        guard host.canReach(node) else { return done(nil) }
        host.ask(node, words, timeoutMs: Self.timeoutMs, done: done)
    }

    // MARK: Other nodes' requests

    /// Takes a request that begins with `peerCommand`.
    public func serve(_ words: [[UInt8]], done: @escaping (Reply) -> Void) {
        let malformed = Reply.error("ERR a peer has sent a malformed job request")
        guard words.count > 2 else { return done(malformed) }
        let verb = Keyword(words[1])
        if verb == "page" || verb == "check" {
            guard let request = try? PageRequest(words: words) else { return done(malformed) }
            return service.serve(request, done: done)
        }
        forgetOldJobs()
        let visible = jobs.filter {
            words.count < 4 || $0.spec.user.name == words[3] && $0.isPermitted()
        }
        if verb == "jobs" { return done(.array(visible.map { $0.status(isWhole: false) })) }
        guard verb == "status" || verb == "cancel" else { return done(malformed) }
        guard let job = visible.first(where: { $0.id.utf8.elementsEqual(words[2]) }) else {
            return done(Self.unknown)
        }
        if verb == "cancel" { job.cancel() }
        done(job.status(isWhole: verb == "status"))
    }
}
