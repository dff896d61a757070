import Dispatch
import MartletPlatform
import Synchronization
import Testing

/// Connections by name, with a resolver that the test controls.
@Suite struct NameResolverTests {
    /// Names that begin with `hang` wait for `release`; the others give `answer`.
    private final class MockDNS: Sendable {
        let answer = Mutex<NameResolver.Answer>(.success(["127.0.0.1"]))
        let asked = Mutex<[String]>([])
        private let gate = DispatchSemaphore(value: 0)

        func resolver(freshMs: UInt64 = 0) -> NameResolver {
            NameResolver(freshMs: freshMs) { [self] name in
                asked.withLock { $0.append(name) }
                if name.hasPrefix("hang") {
                    gate.wait()
                    gate.signal()
                }
                return answer.withLock { $0 }
            }
        }

        func release() { gate.signal() }
    }

    private enum Ending: Equatable {
        case connected(despite: PlatformError?)
        case failed(PlatformError?)
    }

    private let dns = MockDNS()
    private let test: TestLoop
    private let port: UInt16

    init() throws {
        test = try TestLoop()
        port = try test.loop.serveEcho().port
    }

    private func connect(
        _ name: String, _ resolver: NameResolver, timeoutMs: UInt64 = 600_000,
        lookupMsMax: UInt64? = nil
    ) -> Promise<Ending> {
        let ending = Promise<Ending>()
        let (loop, address) = (test.loop, SocketAddress(host: name, port: port))
        loop.perform {
            let handler = ClosureHandler()
            handler.closed = { _, error in ending.keep(.failed(error)) }
            handler.connected = { [unowned handler] stream in
                handler.closed = { _, _ in }
                ending.keep(.connected(despite: stream.lookupFailure))
            }
            _ = TCPStream.connect(
                loop: loop, to: address, timeoutMs: timeoutMs, lookupMsMax: lookupMsMax,
                resolver: resolver, handler: handler)
        }
        return ending
    }

    @Test func `hanging lookups delay no other name, and each name has one`() throws {
        let resolver = dns.resolver()
        let hanging = (0..<40).map { connect("hang\($0 % 8)", resolver) }
        #expect(try connect("well", resolver).wait() == .connected(despite: nil))
        dns.release()
        for ending in hanging { #expect(try ending.wait() == .connected(despite: nil)) }
        #expect(dns.asked.withLock { $0.count } == 9)
    }

    @Test func `a loop stops while a lookup hangs`() throws {
        defer { dns.release() }
        let ending = connect("hang", dns.resolver())
        test.loop.stop()
        #expect(try ending.wait() == .failed(nil))
    }

    @Test func `a timeout names DNS, and the late answer serves the next attempt`() throws {
        let resolver = dns.resolver(freshMs: 600_000)
        let changed = Promise<Void>()
        resolver.restore([:]) { changed.keep() }
        let slow = Ending.failed(.lookupFailed("hang", reason: "timed out"))
        #expect(try connect("hang", resolver, timeoutMs: 1).wait() == slow)
        #expect(try connect("hang", resolver, lookupMsMax: 1).wait() == slow)
        dns.release()
        try changed.wait()
        #expect(resolver.lastKnown == ["hang": ["127.0.0.1"]])
        #expect(try connect("hang", resolver).wait() == .connected(despite: nil))
        #expect(dns.asked.withLock { $0 } == ["hang"])
    }

    @Test func `the last known address is the fallback`() throws {
        defer { dns.release() }
        let resolver = dns.resolver()
        resolver.restore(["hang": ["127.0.0.1"], "hang-moved": ["127.0.0.2"]]) {}
        #expect(try connect("name", resolver).wait() == .connected(despite: nil))
        dns.answer.withLock { $0 = .failure(.hostNotFound("name")) }
        let (gone, hang) = (connect("name", resolver), connect("hang", resolver))
        let moved = connect("hang-moved", resolver)
        guard case .connected(despite: .some) = try gone.wait() else {
            Issue.record("a name that DNS has dropped is not dialled")
            return
        }
        #expect(try hang.wait() == .connected(despite: .lookupFailed("hang", reason: "timed out")))
        let failure = PlatformError.lastKnownAddressFailed(
            lookup: .lookupFailed("hang-moved", reason: "timed out"),
            connect: .connectionRefused("hang-moved:\(port)"))
        #expect(try moved.wait() == .failed(failure))
    }

    @Test func `a blocking caller stops waiting for a lookup that hangs`() {
        defer { dns.release() }
        let resolver = dns.resolver()
        resolver.restore(["hang-known": ["127.0.0.9"]]) {}
        #expect(resolver.addresses(of: "hang", withinMs: 1) == [])
        #expect(resolver.addresses(of: "hang-known", withinMs: 0) == ["127.0.0.9"])
        #expect(resolver.addresses(of: "well", withinMs: 600_000) == ["127.0.0.1"])
    }

    @Test func `an unknown host says so`() throws {
        dns.answer.withLock { $0 = .failure(.hostNotFound("none")) }
        #expect(try connect("none", dns.resolver()).wait() == .failed(.hostNotFound("none")))
        #expect(throws: PlatformError.hostNotFound("none")) {
            try ListeningSocket(SocketAddress(host: "none", port: 0), resolver: dns.resolver())
        }
    }
}
