internal import MartletCommands
internal import MartletEngineInterface
public import MartletEssentials
internal import MartletMembership
public import MartletRESP

/// The responses of the other members to one request.
public struct MemberReplies {
    public internal(set) var replies: [Reply] = []
    /// Whether every reachable member has responded.
    public internal(set) var isComplete = true
    /// Whether the request was not even sent to one of them, because too much waits already.
    var isOverloaded = false
}

/// Requests between nodes that are not about one key.
extension ClientDesk {
    /// The time between the attempts of a command that waits for a stall to end.
    static let stallPauseMs: UInt64 = 100
    private static let slowFailureNs: UInt64 = 250_000_000

    /// Whether a command that has missed its quorum may get it once a stall has ended.
    func awaitsSilentMember(under wanted: ConsistencyOverride) -> Bool {
        host.hasSilentMember(forMs: rules.resolve(wanted).silenceMs)
    }

    /// Repeats a read of several members while a stall makes it miss its quorum.
    func outlastingStalls(
        under wanted: ConsistencyOverride, _ read: @escaping (@escaping (Reply) -> Void) -> Void,
        done: @escaping (Reply) -> Void
    ) {
        let endNs = loop.now.monotonicNs + UInt64(rules.resolve(wanted).silenceMs) * 1_000_000
        func attempt() {
            let startNs = loop.now.monotonicNs
            read { [self] reply in
                guard reply.errorLine?.code == "NOQUORUM", loop.now.monotonicNs < endNs,
                    mayHaveStalled(sinceNs: startNs, under: wanted)
                else { return done(reply) }
                loop.after(ms: Self.stallPauseMs, attempt)
            }
        }
        attempt()
    }

    /// Whether a stall may have failed a request. A refused connection fails it at once.
    func mayHaveStalled(sinceNs: UInt64, under wanted: ConsistencyOverride) -> Bool {
        loop.now.monotonicNs >= sinceNs + Self.slowFailureNs || awaitsSilentMember(under: wanted)
    }

    /// Serves another node's request.
    public func serve(_ words: [[UInt8]], from node: NodeNumber, done: @escaping (Reply) -> Void) {
        if host.queries.serve(words, done: done) { return }
        if let request = ChannelRequest(words: words) {
            done(serve(request))
        } else if let request = ScriptRequest(words: words) {
            scripts.exchange.serve(request, done: done)
        } else if let request = FeedRequest(words: words) {
            feed.serve(request, from: node, done)
        } else if let request = ClientRequest(words: words) {
            request.serve(on: self, isRemote: true, done: done)
        } else if let request = ReplySourceRequest(arguments: words) {
            serve(request, done: done)
        } else if let request = CutRequest(words: words) {
            request.serve(on: self, done: done)
        } else if let request = PauseRequest(words: words) {
            request.serve(on: self, done: done)
        } else if let request = JournalRequest(words: words) {
            request.serve(on: self, done: done)
        } else if let renewal = LeaseRenewal(words: words) {
            renewal.apply(on: self.node)
            done(.ok)
        } else {
            keyReader.answer(words, done)
        }
    }

    /// `done` gets nil if there is no response in time.
    public func ask(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) {
        if !call(node, words, timeoutMs: timeoutMs, done: done) { done(nil) }
    }

    /// Returns false, without calling `done`, if the request cannot be sent.
    func call(
        _ node: NodeNumber, _ words: [[UInt8]], timeoutMs: UInt64, done: @escaping (Reply?) -> Void
    ) -> Bool {
        calls.start(
            words, on: node, deadlineNs: loop.now.monotonicNs + timeoutMs * 1_000_000,
            send: { host.send($0, to: node) }, done: done)
    }

    /// What a request to all members does about those of other regions.
    public enum OtherRegions {
        case awaited
        /// They get the request if it can be sent, and their responses are ignored.
        case notified
        case skipped
    }

    /// Sends a request to every other reachable member, and waits for `request-timeout-ms`.
    public func askMembers(
        _ words: [[UInt8]], otherRegions: OtherRegions = .awaited,
        done: @escaping (MemberReplies) -> Void
    ) {
        let timeoutMs = UInt64(configuration.requestTimeoutMs)
        var (result, missing) = (MemberReplies(), 0)
        let region = host.topology.member(host.number)?.region
        for member in host.topology.members
        where member.number != host.number && host.canReach(member.number) {
            let node = member.number
            guard otherRegions == .awaited || member.region == region else {
                if otherRegions == .notified { _ = host.send(calls.unanswered(words), to: node) }
                continue
            }
            let isSent = call(node, words, timeoutMs: timeoutMs) { reply in
                if let reply { result.replies.append(reply) } else { result.isComplete = false }
                missing -= 1
                if missing == 0 { done(result) }
            }
            if isSent {
                missing += 1
            } else {
                (result.isComplete, result.isOverloaded) = (false, true)
            }
        }
        if missing == 0 { done(result) }
    }

    /// Has every member serve a request, this one included, for a command that needs all of them.
    ///
    /// - Parameter waitMs: how long a member may take, besides `request-timeout-ms`.
    /// - Parameter done: gets the responses that are no errors, and the first failure in words.
    func askEveryMember(
        _ words: [[UInt8]], waitMs: UInt64 = 0, done: @escaping ([Reply], String?) -> Void
    ) {
        let others = host.topology.activeMembers.map(\.number).filter { $0 != host.number }
        let nodes = others + [host.number]
        let timeoutMs = waitMs + UInt64(configuration.requestTimeoutMs)
        var (replies, failures) = ([Reply](), [String]())
        for node in nodes {
            func note(_ reply: Reply?) {
                if let reply, !reply.isError {
                    replies.append(reply)
                } else {
                    failures.append("node \(node): \(reply?.errorLine?.message ?? "no response")")
                }
                if replies.count + failures.count == nodes.count { done(replies, failures.first) }
            }
            if node == host.number {
                serve(words, from: node, done: note)
            } else {
                ask(node, words, timeoutMs: timeoutMs, done: note)
            }
        }
    }

    /// Returns a function that any thread calls once, and that has `done` called on this loop.
    public func resuming(_ done: @escaping (Reply) -> Void) -> @Sendable (Reply) -> Void {
        lastResumption += 1
        resumptions[lastResumption] = done
        return { [node, index, lastResumption] reply in
            node.onDesk(index) { $0.resumptions.removeValue(forKey: lastResumption)?(reply) }
        }
    }

    /// Runs `collect` on every loop, and then `done` on this one, with the results in their order.
    func gather<Part: Sendable>(
        _ collect: @escaping @Sendable (ClientDesk) -> Part, done: @escaping ([Part]) -> Void
    ) {
        lastResumption += 1
        gatherings[lastResumption] = { done($0 as? [Part] ?? []) }
        node.gather(origin: index, collect) { [lastResumption] desk, parts in
            desk.gatherings.removeValue(forKey: lastResumption)?(parts)
        }
    }

    public func linkOpened() {
        announcer.renew()
        gaps.report()
    }

    public func linkClosed(to node: NodeNumber) {
        calls.fail(node)
        // The node may have had invalidations left to send.
        if index == 0 { invalidateEverything() }
        for session in sessions.all where session.isRemoteRedirectTarget && session.state.isOpen {
            session.push(invalidating: [.null], isRedirected: true)
        }
    }
}
