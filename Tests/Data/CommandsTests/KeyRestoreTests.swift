import MartletCausality
import MartletEssentials
import MartletObjects
import MartletRESP
import Testing

@testable import MartletCommands

@Suite struct KeyRestoreTests {
    private var store = ModelStore(nowMs: 1000)

    /// The parts of a hash of 400 fields and 1.6 MB.
    private func parts() throws -> [KeyRequest] {
        var source = ModelStore(nowMs: 1000)
        source.collectionSizeMax = 1 << 30
        let value = String(repeating: "v", count: 4000)
        for field in 0..<400 { _ = source.run(line: "HSET h f\(field) \(value)") }
        let object = try #require(source.object("h"))
        var restore = try #require(KeyRestore(object, replaces: false, nowMs: 1000))
        var parts: [KeyRequest] = []
        while let operation = restore.next() {
            parts.append(KeyRequest(key: Array("h".utf8), operation: operation))
        }
        return parts
    }

    @Test mutating func `each part may be repeated`() throws {
        store.collectionSizeMax = 1 << 30
        let replies = try parts().flatMap { [$0, $0] }.map { store.run($0) }
        #expect(replies.count > 4 && replies.allSatisfy { $0 == .ok })
        let length = store.run(line: "HLEN h")
        #expect(length == .integer(400))
    }

    @Test(arguments: ["DEL h", "HSET h other 1"])
    mutating func `a client's change between two parts fails the restore`(line: String) throws {
        store.collectionSizeMax = 1 << 30
        let parts = try parts()
        let first = store.run(parts[0])
        _ = store.run(line: line)
        let second = store.run(parts[1])
        #expect(first == .ok && second.isError)
    }
}
