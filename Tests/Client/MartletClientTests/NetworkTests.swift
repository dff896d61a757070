import Foundation
import Testing

@testable import MartletClient

/// The shell with real sockets, and servers that are none.
@Suite struct NetworkTests {
    private func client(_ server: OddServer) throws -> Martlet {
        var configuration = Martlet.Configuration(nodes: ["127.0.0.1:\(server.port)"])
        // The server takes one connection at a time.
        configuration.isolatesReads = false
        return try Martlet(configuration).with(timeout: .milliseconds(300))
    }

    private func failure(_ client: Martlet) async -> ClientError? {
        await #expect(throws: ClientError.self) { try await client.set("key", to: "value") }
    }

    @Test func `a server that says nothing holds nobody up`() async throws {
        let server = try OddServer { OddServer.readAll($0) }
        let client = try client(server)
        #expect(await failure(client)?.code == .timedOut)
        await client.close()
    }

    @Test(arguments: ["", "HTTP/1.1 400 Bad Request\r\n\r\n", "$999999999999\r\n", "\u{0}"])
    func `a server that talks nonsense is tried again, now and then`(text: String) async throws {
        let server = try OddServer { OddServer.send(text, to: $0) }
        let start = ContinuousClock.now
        let client = try client(server)
        let error = await failure(client)
        #expect(error?.outcome == .notDone)
        for _ in 0..<1000 where server.connections == 0 {
            try await Task.sleep(for: .milliseconds(10))
        }
        // This may have waited long for its turn, and the client goes on meanwhile.
        let seconds = Int((ContinuousClock.now - start).components.seconds)
        #expect(1...(8 + 2 * seconds) ~= server.connections)
        await client.close()
    }

    /// Has a handshake, and another alphabet: the node says `~` for `+`.
    private struct Dialect: Transport {
        var kept: [UInt8]? = []

        mutating func send(_ plain: [UInt8], wire: inout [UInt8]) {
            wire.append(UInt8(ascii: kept == nil ? "c" : "h"))
            kept?.append(UInt8(ascii: "c"))
        }

        mutating func receive(_ arrived: [UInt8], wire: inout [UInt8]) -> [UInt8] {
            guard let waiting = kept.take() else {
                return arrived.map { $0 == UInt8(ascii: "~") ? UInt8(ascii: "+") : $0 }
            }
            wire += waiting
            return []
        }
    }

    @Test func `all bytes go through a transport, which may shake hands first`() async throws {
        let server = try OddServer { connection in
            var byte: UInt8 = 0
            while unsafe recv(connection, &byte, 1, 0) == 1 {
                OddServer.send(byte == UInt8(ascii: "h") ? "!" : "~OK\r\n", to: connection)
            }
        }
        var configuration = Martlet.Configuration(nodes: ["127.0.0.1:\(server.port)"])
        configuration.transport = { _, _ in Dialect() }
        configuration.timeout = .seconds(60)
        #expect(try await Martlet(configuration).set("key", to: "value"))
    }

    @Test func `who is cancelled does not wait`() async throws {
        let server = try OddServer { OddServer.readAll($0) }
        let client = try client(server).with(timeout: .seconds(60))
        let task = Task { await failure(client) }
        task.cancel()
        #expect(await task.value?.code == .cancelled)
    }

    @Test func `a task that is cancelled already sends nothing`() async throws {
        let server = try OddServer { connection in
            var bytes = [UInt8](repeating: 0, count: 4096)
            while case let count = unsafe recv(connection, &bytes, bytes.count, 0), count > 0 {
                for words in Command.read(Array(bytes[..<count])) {
                    #expect(words != ["SET", "key", "value"])
                    OddServer.send("+OK\r\n", to: connection)
                }
            }
        }
        let client = try client(server).with(timeout: .seconds(60))
        try await client.ping()
        let task = Task {
            unsafe withUnsafeCurrentTask { unsafe $0?.cancel() }
            return await failure(client)
        }
        #expect(await task.value?.outcome == .notDone)
        try await client.ping()
    }

    @Test func `a name that nobody has is an error that says so`() async throws {
        let client = try Martlet("nobody.invalid").with(timeout: .seconds(5))
        let error = await failure(client)
        #expect(error?.outcome == .notDone)
        await client.close()
    }

    @Test func `after the end every call is refused, and closing again does nothing`() async throws
    {
        let client = try Martlet("127.0.0.1:1")
        await client.close()
        #expect(await failure(client)?.code == .closed)
        await client.close()
    }

    @Test func `a client that nobody has any more leaves its server`() async throws {
        let hasLeft = AsyncStream.makeStream(of: Void.self)
        let server = try OddServer {
            OddServer.readAll($0)
            hasLeft.continuation.finish()
        }
        do {
            let client = try client(server)
            _ = await failure(client)
        }
        for await _ in hasLeft.stream {}
        #expect(server.connections >= 1)
    }
}
