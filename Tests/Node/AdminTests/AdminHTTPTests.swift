import Foundation
import MartletPlatform
import MartletTestSupport
import Synchronization
import Testing

@testable import MartletAdmin
@testable import MartletLogging
@testable import MartletSettings

@Suite(.serialized) struct AdminHTTPTests {
    /// Runs a server on a free port for as long as `body` takes.
    private func serve(
        _ handler: @escaping HTTPServer.Handler, probes: [String] = [],
        _ body: (UInt16) throws -> Void
    ) throws {
        let socket = try ListeningSocket(SocketAddress(host: "127.0.0.1", port: 0))
        let server = try HTTPServer(on: socket, probes: probes, handler: handler)
        defer { server.stop() }
        try body(socket.address.port)
    }

    private func exchange(_ port: UInt16, _ request: String) throws -> String {
        let socket = try PlainSocket(port: port)
        socket.send(request)
        return socket.receive()
    }

    private func echo(_ request: HTTPRequest) -> HTTPResponse {
        let query = request.query.map { "\($0.name)=\($0.value)" }.joined(separator: ",")
        return .text(
            200,
            "\(request.method) \(request.path) [\(query)] \(request.header("x-a") ?? "-") "
                + "\(request.body.count)")
    }

    private let close = "Host: 127.0.0.1\r\nConnection: close\r\n"

    @Test func `a request arrives as it was sent`() throws {
        try serve(echo) { port in
            let get = try exchange(port, "GET /a%20b?k=%00&x HTTP/1.1\r\nX-A: v\r\n\(close)\r\n")
            #expect(get.hasPrefix("HTTP/1.1 200 OK\r\n"))
            #expect(get.hasSuffix("\r\n\r\nGET /a%20b [k=[0],x=[]] v 0\n"))
            #expect(get.contains("Cache-Control: no-store\r\n"))
            #expect(get.contains("X-Content-Type-Options: nosniff\r\n"))
            let put = try exchange(
                port, "PUT / HTTP/1.1\r\nContent-Length: 5\r\n\(close)\r\nabcde")
            #expect(put.hasSuffix("PUT / [] - 5\n"))
            let chunked = try exchange(
                port,
                "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\(close)\r\n"
                    + "3\r\nabc\r\n4\r\ndefg\r\n0\r\n\r\n")
            #expect(chunked.hasSuffix("PUT / [] - 7\n"))
            let head = try exchange(port, "HEAD / HTTP/1.1\r\n\(close)\r\n")
            #expect(head.hasSuffix("\r\n\r\n"))
        }
    }

    @Test func `a connection serves one request after the other`() throws {
        try serve(echo) { port in
            let one = "GET /1 HTTP/1.1\r\nHost: x\r\n\r\n"
            let text = try exchange(port, one + one + "GET /2 HTTP/1.1\r\n\(close)\r\n")
            #expect(text.split(separator: "HTTP/1.1 200 OK").count == 3)
        }
    }

    @Test func `a request that arrives byte by byte is a request`() throws {
        try serve(echo) { port in
            let socket = try PlainSocket(port: port)
            let request = "PUT /x HTTP/1.1\r\nContent-Length: 3\r\n\(close)\r\nabc"
            for byte in request { socket.send(String(byte)) }
            #expect(socket.receive().hasSuffix("PUT /x [] - 3\n"))
        }
    }

    @Test func `too much is refused`() throws {
        try serve(echo) { port in
            let announced = try exchange(
                port, "PUT / HTTP/1.1\r\nContent-Length: 65537\r\n\(close)\r\n")
            #expect(announced.hasPrefix("HTTP/1.1 413 "))
            let absurd = try exchange(
                port, "PUT / HTTP/1.1\r\nContent-Length: 99999999999999999999\r\n\(close)\r\n")
            #expect(absurd.hasPrefix("HTTP/1.1 4"))
            let negative = try exchange(
                port, "PUT / HTTP/1.1\r\nContent-Length: -1\r\n\(close)\r\n")
            #expect(!negative.hasPrefix("HTTP/1.1 200"))
            let piece = "8000\r\n" + String(repeating: "x", count: 0x8000) + "\r\n"
            let chunked = try exchange(
                port,
                "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\(close)\r\n"
                    + piece + piece + piece + "0\r\n\r\n")
            #expect(!chunked.hasPrefix("HTTP/1.1 200"))
            let headers = try exchange(
                port, "GET / HTTP/1.1\r\nX: \(String(repeating: "x", count: 100_000))\r\n\r\n")
            #expect(!headers.hasPrefix("HTTP/1.1 200"))
            let target = try exchange(
                port, "GET /\(String(repeating: "x", count: 100_000)) HTTP/1.1\r\n\(close)\r\n")
            #expect(!target.hasPrefix("HTTP/1.1 200"))
            // And the server still serves.
            #expect(try exchange(port, "GET / HTTP/1.1\r\n\(close)\r\n").hasSuffix(" 0\n"))
        }
    }

    private static let badRequests = [
        "\r\n\r\n", "GET\r\n\r\n", "\u{0}\u{0}\u{0}\r\n\r\n", "*1\r\n$4\r\nPING\r\n\r\n",
        "GET / HTTP/9.9\r\n\r\n", "GET / HTTP/1.1\r\n: x\r\n\r\n",
        "GET / HTTP/1.1\r\nHost\r\n\r\n", "\u{16}\u{3}\u{1}\u{2}\r\n\r\n",
        "PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n\r\n",
    ]

    @Test func `bad bytes do no harm`() throws {
        try serve(echo) { port in
            for bytes in Self.badRequests {
                let socket = try PlainSocket(port: port)
                socket.send(bytes)
                socket.send("GET / HTTP/1.1\r\n\(close)\r\n")
            }
            #expect(try exchange(port, "GET / HTTP/1.1\r\n\(close)\r\n").hasSuffix(" 0\n"))
        }
    }

    @Test func `a server that is told so while it refuses bad bytes stops`() throws {
        // Sooner and later after they were sent.
        for round in 0..<300 {
            try serve(echo) { port in
                for bytes in Self.badRequests {
                    let socket = try PlainSocket(port: port)
                    socket.send(bytes)
                    socket.send("GET / HTTP/1.1\r\n\(close)\r\n")
                }
                usleep(UInt32(round % 50) * 20)
            }
        }
    }

    @Test func `many connections are served in parallel`() throws {
        let count = 40
        let begun = Mutex(0)
        let handler: HTTPServer.Handler = { _ in
            begun.withLock { $0 += 1 }
            return .text(200, eventually { begun.withLock { $0 } == count } ? "ok" : "alone")
        }
        try serve(handler) { port in
            let clients = try (0..<count).map { _ in try Box(port) }
            for each in clients { each.socket.send("GET / HTTP/1.1\r\n\(close)\r\n") }
            for each in clients { #expect(each.socket.receive().hasSuffix("ok\n")) }
        }
    }

    @Test func `who only connects, or trickles, keeps nobody out`() throws {
        try serve(echo) { port in
            var idle: [Box] = []
            for _ in 0..<3 * HTTPConnections.countMax {
                let box = try Box(port)
                box.socket.send("GET / HTTP/1.1\r\nX: ")
                idle.append(box)
                // None of them is silent for as long as would end it.
                for each in idle.suffix(HTTPConnections.countMax) { each.socket.send("x") }
            }
            for _ in 0..<10 {
                let isServed = try eventually {
                    try exchange(port, "GET / HTTP/1.1\r\n\(close)\r\n") != ""
                }
                #expect(isServed)
            }
            // It was not their timeout that made room.
            for each in idle { each.socket.send("\r\n\(close)\r\n") }
            #expect(idle.contains { $0.socket.receive().hasPrefix("HTTP/1.1 200") })
        }
    }

    @Test func `probes are answered while everything else is asked for`() throws {
        let gate = DispatchSemaphore(value: 0)
        let begun = Mutex(0)
        let handler: HTTPServer.Handler = { request in
            if request.path == "/slow" {
                begun.withLock { $0 += 1 }
                gate.wait()
            }
            return .text(200, "ok")
        }
        try serve(handler, probes: ["/health"]) { port in
            var slow: [Box] = []
            for _ in 0..<HTTPConnections.answersMax {
                slow.append(try Box(port))
                slow.last?.socket.send("GET /slow HTTP/1.1\r\n\(close)\r\n")
            }
            // One more before all have begun would take the place of one.
            #expect(eventually { begun.withLock { $0 } == HTTPConnections.answersMax })
            let other = try exchange(port, "GET /x HTTP/1.1\r\n\(close)\r\n")
            #expect(other.hasPrefix("HTTP/1.1 503 "))
            let probe = try exchange(port, "GET /health HTTP/1.1\r\n\(close)\r\n")
            #expect(probe.hasSuffix("ok\n"))
            for _ in slow { gate.signal() }
            for each in slow { #expect(each.socket.receive().hasSuffix("ok\n")) }
        }
    }

    @Test func `a head, and an answer, have their time`() throws {
        var pair: [Int32] = [0, 0]
        try #require(unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &pair) == 0)
        defer { for each in pair { Glibc.close(each) } }
        func isCut() -> Bool {
            var byte: UInt8 = 0
            return unsafe recv(pair[1], &byte, 1, Int32(MSG_DONTWAIT)) == 0
        }
        let connections = HTTPConnections()
        connections.begin(1, descriptor: pair[0], nowMs: 0)
        connections.sweep(nowMs: HTTPConnections.askingMsMax - 1)
        #expect(!isCut())
        #expect(connections.beginAnswer(1, isProbe: false, nowMs: 1000))
        connections.sweep(nowMs: HTTPConnections.answeringMsMax)
        #expect(!isCut())
        connections.endAnswer(1, nowMs: 2000)
        connections.sweep(nowMs: 2000 + HTTPConnections.askingMsMax)
        #expect(isCut())
        connections.end(1)
        #expect(connections.count == 0)
    }

    private final class Box {
        let socket: PlainSocket
        init(_ port: UInt16) throws { socket = try PlainSocket(port: port) }
    }

    @Test func `a held-back answer holds back nobody else`() throws {
        let delayMs = 500
        let begun = DispatchSemaphore(value: 0)
        let handler: HTTPServer.Handler = { request in
            var response = HTTPResponse.text(200, "ok")
            if request.path == "/slow" {
                response.delayMs = delayMs
                begun.signal()
            }
            return response
        }
        try serve(handler) { port in
            // A stall of the machine spoils one attempt. A server that blocks spoils all.
            let hasOvertaken = try eventually {
                let slow = try PlainSocket(port: port)
                let end = ContinuousClock.now + .milliseconds(delayMs)
                slow.send("GET /slow HTTP/1.1\r\n\(close)\r\n")
                try #require(begun.wait(timeout: .now() + 20) == .success)
                #expect(try exchange(port, "GET / HTTP/1.1\r\n\(close)\r\n").hasSuffix("ok\n"))
                let isEarlier = ContinuousClock.now < end
                #expect(slow.receive().hasSuffix("ok\n"))
                #expect(ContinuousClock.now >= end)
                return isEarlier
            }
            #expect(hasOvertaken)
        }
    }

    @Test func `a stopped server frees its port`() throws {
        let socket = try ListeningSocket(SocketAddress(host: "127.0.0.1", port: 0))
        let address = socket.address
        let server = try HTTPServer(on: socket, handler: echo)
        #expect(throws: PlatformError.addressInUse(address.description)) {
            try ListeningSocket(address)
        }
        server.stop()
        server.stop()
        _ = consume socket
        _ = try ListeningSocket(address)
    }

    @Test func `the whole admin port works together`() throws {
        let store = ConfigurationStore(Configuration())
        let router = AdminRouter(
            backend: FixedBackend(), configuration: store, log: Log(sink: MemorySink()))
        try serve(router.respond) { port in
            let status = try exchange(port, "GET /v1/status HTTP/1.1\r\n\(close)\r\n")
            #expect(status.contains("Content-Type: application/json\r\n"))
            #expect(status.contains("\"epoch\":3"))
            let body = #"{"name":"password","value":"x"}"#
            let change = try exchange(
                port,
                "PUT /v1/config HTTP/1.1\r\nContent-Type: application/json\r\n"
                    + "Content-Length: \(body.utf8.count)\r\n\(close)\r\n\(body)")
            #expect(change.hasPrefix("HTTP/1.1 200"))
            let refused = try exchange(port, "GET /v1/status HTTP/1.1\r\n\(close)\r\n")
            #expect(refused.hasPrefix("HTTP/1.1 401"))
            #expect(refused.contains("WWW-Authenticate: Basic realm=\"martlet\"\r\n"))
            let granted = try exchange(
                port, "GET /v1/status HTTP/1.1\r\nAuthorization: Bearer x\r\n\(close)\r\n")
            #expect(granted.hasPrefix("HTTP/1.1 200"))
        }
    }
}
