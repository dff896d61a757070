import Foundation
import MartletPlatform
import MartletTLS
import Synchronization
import Testing

/// A CA in a temporary folder.
private final class TestCA: Sendable {
    private let folder = FileManager.default.temporaryDirectory
        .appending(path: "martlet-tls-\(UUID().uuidString)").path
    private let own: CertificateAuthority.Credentials

    init() throws {
        own = try CertificateAuthority.create(validity: -9000...9000)
        try FileSystem.createDirectory(folder)
        try own.write(to: folder + "/ca")
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    /// Presents a new certificate for `subject`, if any, and trusts `trusted` or else this CA.
    func context(
        _ subject: CertificateAuthority.Subject? = .node(names: ["127.0.0.1", "node.test"]),
        validity: ClosedRange<Int> = -3600...3600, trusting trusted: TestCA? = nil,
        versions: ClosedRange<TLSContext.Version> = .tls12 ... .tls13
    ) throws -> TLSContext {
        let stem = folder + "/" + UUID().uuidString
        if let subject {
            try CertificateAuthority(own).issue(to: subject, validity: validity).write(to: stem)
        }
        return try TLSContext(
            certificateFile: subject.map { _ in stem + ".crt" },
            keyFile: subject.map { _ in stem + ".key" },
            caFile: (trusted ?? self).folder + "/ca.crt", versions: versions)
    }
}

/// An echo server that reads only while its output is taken, and notes failed handshakes.
private final class EchoServer: Sendable {
    private final class Notes: Sendable {
        let failures = Mutex<[String]>([])
        let firstFailure = Promise<String>()
        let queuedBytesMax = Atomic(0)
    }

    let address: SocketAddress
    private let test: TestLoop
    private let notes = Notes()

    init(
        _ context: TLSContext?, demanding demand: TLSSession.ClientCertificate = .required,
        refusal: String? = "no", limits: TLSAcceptor.Limits = TLSAcceptor.Limits()
    ) throws {
        test = try TestLoop("server")
        let (loop, notes) = (test.loop, notes)
        let policy = TLSAcceptor.Policy(
            context: context, clientCertificate: demand,
            plaintextRefusal: refusal.map { Array($0.utf8) })
        let acceptor = TLSAcceptor(port: "test", limits: limits) {
            policy
        } failed: { _, reason in
            let count = notes.failures.withLock { all in
                all.append(reason)
                return all.count
            }
            if count == 1 { notes.firstFailure.keep(reason) }
        }
        let socket = try ListeningSocket(SocketAddress(host: "127.0.0.1", port: 0))
        address = socket.address
        try loop.perform {
            _ = try TCPListener(socket, loop: loop) { accepted in
                let echo = ClosureHandler()
                echo.received = { stream, bytes in
                    stream.write(bytes)
                    notes.queuedBytesMax.max(stream.queuedBytes, ordering: .relaxed)
                    if stream.queuedBytes > 0 { stream.pauseReading() }
                }
                echo.drained = { $0.resumeReading() }
                _ = try? TCPStream(accepted, loop: loop, tls: acceptor, handler: echo)
            }
        }
    }

    var queuedBytesMax: Int { notes.queuedBytesMax.load(ordering: .relaxed) }
    func firstFailure() throws -> String { try notes.firstFailure.wait() }
}

@Suite struct TLSTests {
    private struct Outcome: Sendable {
        var received: [UInt8] = []
        var wasEncrypted = false
        var error = ""
    }

    private static let ping = Array("ping".utf8)
    private let ca: TestCA

    init() throws { ca = try TestCA() }

    /// Writes `bytes` before the connection is made, and reads until as many have come back.
    private func exchange(
        _ bytes: [UInt8] = ping, with address: SocketAddress, _ tls: TLSClient?,
        allowsPlaintext: Bool = false, readsAfterMs: UInt64 = 0
    ) throws -> Outcome {
        let test = try TestLoop()
        let (loop, done) = (test.loop, Promise<Outcome>())
        loop.post {
            var outcome = Outcome()
            let handler = ClosureHandler()
            handler.connected = { outcome.wasEncrypted = $0.isEncrypted }
            handler.received = { stream, more in
                outcome.received += more
                if outcome.received.count >= bytes.count { stream.close() }
            }
            handler.closed = { _, error in
                outcome.error = error?.description ?? ""
                done.keep(outcome)
            }
            let stream = TCPStream.connect(
                loop: loop, to: address, timeoutMs: 30_000, tls: tls,
                allowsPlaintext: allowsPlaintext, handler: handler)
            stream.write(bytes)
            guard readsAfterMs > 0 else { return }
            stream.pauseReading()
            MartletPlatform.Timer(loop: loop) { stream.resumeReading() }.set(afterMs: readsAfterMs)
        }
        defer { withExtendedLifetime(test) {} }
        return try done.wait()
    }

    private func client() throws -> TLSClient { TLSClient(try ca.context(.client(name: "app"))) }

    @Test(arguments: TLSContext.Version.allCases)
    func `a slow reader gets every byte, and holds the writer back`(
        version: TLSContext.Version
    ) throws {
        let server = try EchoServer(ca.context(versions: version...version))
        let block = (0..<65_521).map { UInt8(truncatingIfNeeded: $0 * 7) }
        var bytes: [UInt8] = []
        for _ in 0..<256 { bytes += block }
        let outcome = try exchange(bytes, with: server.address, client(), readsAfterMs: 100)
        #expect(outcome.wasEncrypted && outcome.error == "")
        let isSame = Data(outcome.received) == Data(bytes)
        #expect(isSame)
        #expect(server.queuedBytesMax < 128 << 10)
    }

    @Test func `a session takes records a byte at a time`() throws {
        let client = try client().session(with: "node.test")
        let server = try TLSSession(ca.context(), as: .server(.required))
        func deliver(from source: TLSSession, to target: TLSSession) throws -> [UInt8] {
            try source.takeOutput().flatMap { byte in
                let piece = [byte]
                return try target.decrypt(piece.span)
            }
        }
        _ = try deliver(from: client, to: server)
        _ = try deliver(from: server, to: client)
        let ping = Self.ping
        try client.encrypt(ping.span)
        client.end()
        #expect(try deliver(from: client, to: server) == ping)
        #expect(server.hasPeerCertificate && server.isEnded)
    }

    @Test func `a client verifies the name, the CA and the dates of the server`() throws {
        let trusting = try ca.context(nil)
        let other = try EchoServer(ca.context(.node(names: ["other.test"])), demanding: .ignored)
        let foreign = try EchoServer(TestCA().context(), demanding: .ignored)
        let expired = try EchoServer(ca.context(validity: -7200 ... -3600), demanding: .ignored)
        let cases = [
            (other, "not valid for '127.0.0.1'"), (foreign, "certificate verification failed"),
            (expired, "has expired"),
        ]
        for (server, reason) in cases {
            // A failed verification is no reason to fall back.
            let outcome = try exchange(
                with: server.address, TLSClient(trusting), allowsPlaintext: true)
            #expect(outcome.error.contains(reason) && outcome.received == [], "\(outcome)")
            let unverified = TLSClient(trusting, verifiesServer: false)
            #expect(try exchange(with: server.address, unverified).received == Self.ping)
        }
        let named = TLSClient(trusting, serverName: "other.test")
        #expect(try exchange(with: other.address, named).received == Self.ping)
        for name in ["", ".test"] {
            #expect(throws: TLSError.self) { try TLSClient(trusting).session(with: name) }
        }
    }

    @Test func `a server verifies its clients as it is told`() throws {
        let certificates = [
            ("none", try ca.context(nil)), ("client", try ca.context(.client(name: "app"))),
            ("node", try ca.context()), ("foreign", try TestCA().context(trusting: ca)),
            ("expired", try ca.context(validity: -7200 ... -3600)),
        ]
        let admitted: [(TLSSession.ClientCertificate, [String])] = [
            (.ignored, ["none", "client", "node", "foreign", "expired"]),
            (.optional, ["none", "client", "node"]), (.required, ["client", "node"]),
            (.node, ["node"]),
        ]
        for (demand, expected) in admitted {
            let server = try EchoServer(ca.context(), demanding: demand)
            let served = try certificates.filter {
                try exchange(with: server.address, TLSClient($0.1)).received == Self.ping
            }
            #expect(served.map(\.0) == expected, "\(demand)")
        }
    }

    @Test func `versions that do not overlap fail`() throws {
        let server = try EchoServer(ca.context(versions: .tls13 ... .tls13))
        let old = TLSClient(try ca.context(versions: .tls12 ... .tls12))
        #expect(try exchange(with: server.address, old).error.contains("protocol version"))
    }

    @Test func `plaintext is served or refused by the policy`() throws {
        let strict = try EchoServer(ca.context())
        #expect(try exchange(with: strict.address, nil).received == Array("no".utf8))
        #expect(try strict.firstFailure() == "the client does not use TLS")
        let lenient = try EchoServer(ca.context(), refusal: nil)
        #expect(try exchange(with: lenient.address, nil).received == Self.ping)
        #expect(try exchange(with: lenient.address, client(), allowsPlaintext: true).wasEncrypted)
    }

    @Test func `a client falls back to plaintext only where it is allowed to`() throws {
        let plain = try EchoServer(nil, refusal: nil)
        let refused = try exchange(with: plain.address, client())
        #expect(refused.error.hasSuffix("without TLS: -ERR TLS is not enabled here"))
        // A node of an earlier release hangs up on a ClientHello.
        let test = try TestLoop()
        let old = try test.loop.serve { _ in
            let handler = ClosureHandler()
            handler.received = { $1[0] == 0x16 ? $0.close() : $0.write($1) }
            return handler
        }
        #expect(try exchange(with: old, client()).error.contains("is TLS enabled there?"))
        for address in [plain.address, old] {
            let outcome = try exchange(with: address, client(), allowsPlaintext: true)
            #expect(outcome.received == Self.ping && !outcome.wasEncrypted)
        }
        withExtendedLifetime((test, plain)) {}
    }

    @Test(arguments: ["", "\u{16}", "\u{16}\u{3}\u{1}\u{1}\u{0}half"])
    func `a stalled handshake times out`(sent: String) throws {
        var limits = TLSAcceptor.Limits()
        limits.timeoutMs = 50
        let server = try EchoServer(ca.context(), limits: limits)
        let connection = try RawConnection(server.address)
        if !sent.isEmpty { connection.send(sent) }
        #expect(connection.countToEnd() == 0)
        #expect(try server.firstFailure() == "timed out")
    }

    @Test func `a stalled handshake gives its place to one that waits`() throws {
        var limits = TLSAcceptor.Limits()
        (limits.handshakesMax, limits.graceMs, limits.timeoutMs) = (1, 20, 600_000)
        let server = try EchoServer(ca.context(), limits: limits)
        let hello = try client().session(with: "node.test").takeOutput()
        let (test, answered) = (try TestLoop(), Promise<Void>())
        test.loop.connect(to: server.address) {
            let staller = ClosureHandler()
            staller.connected = { $0.write(hello) }
            staller.received = { _, _ in answered.keep() }
            return staller
        }
        try answered.wait()
        #expect(try exchange(with: server.address, client()).received == Self.ping)
        #expect(try server.firstFailure() == "stalled while others were waiting")
        withExtendedLifetime(test) {}
    }

    @Test func `a node's own certificate is checked against its CAs`() throws {
        let expiry = try ca.context().verifyOwnCertificate(name: "node.test")
        #expect(expiry.count == 2 && abs(expiry[1] - expiry[0] - 5400) < 600)
        let bad = [
            try ca.context(.client(name: "app")), try ca.context(trusting: TestCA()),
            try ca.context(validity: 3600...7200),
        ]
        for context in bad { #expect(throws: TLSError.self) { try context.verifyOwnCertificate() } }
    }

    @Test func `flags come before variables, and any of them turns TLS on`() throws {
        func options(_ environment: [String: String], cacert: String? = nil) throws
            -> ToolTLSOptions
        {
            var options = ToolTLSOptions()
            if let cacert { options.set("--cacert", to: cacert) }
            try options.complete(from: environment)
            return options
        }
        #expect(try !options(["MARTLET_TLS_CA_CERT_FILE": "a"]).isEnabled)
        #expect(try !options(["MARTLET_TLS": "no", "MARTLET_CACERT": "a"]).isEnabled)
        #expect(try options(["MARTLET_CACERT": "a"]).caFile == "a")
        #expect(
            try options(["MARTLET_TLS": "no", "MARTLET_CACERT": "a"], cacert: "b").caFile == "b")
        #expect(try options(["MARTLET_TLS": "yes", "MARTLET_TLS_KEY_FILE": "k"]).keyFile == "k")
        #expect(throws: CommandLineTool.Failure.self) { try options(["MARTLET_TLS": "maybe"]) }
    }
}
