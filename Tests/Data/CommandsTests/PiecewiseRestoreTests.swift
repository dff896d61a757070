import MartletCommands
import MartletObjects
import MartletPlacement
import MartletRESP
import Testing

/// Restores the hash `h`, whose 300 fields take five parts.
@Suite final class PiecewiseRestoreTests {
    private struct Stopped: Error {}

    private let object: Object
    private var store = ModelStore(nowMs: 1000)

    init() throws {
        store.collectionSizeMax = 1 << 30
        var source = store
        let value = [UInt8](repeating: 0, count: 4000)
        let fields = (0..<300).flatMap { [Array("f\($0)".utf8), value] }
        _ = source.run([Array("HSET".utf8), Array("h".utf8)] + fields)
        object = try #require(source.object("h"))
    }

    private var length: Reply { store.run(line: "HLEN h") }

    /// Runs a restore, which stops after that many parts.
    @discardableResult
    private func restore(parts: Int = .max, replaces: Bool = false) -> PiecewiseRestore {
        var (restore, left) = (PiecewiseRestore(replaces: replaces), parts)
        _ = try? restore.write(object, to: Array("h".utf8), in: .zero, nowMs: 1000) {
            request throws(Stopped) in
            if request.operation.name == "martlet.extend" { left -= 1 }
            guard left >= 0 else { throw Stopped() }
            return store.run(request)
        }
        return restore
    }

    @Test func `a partial key is reported by every restore, and keeps a client's writes`() {
        #expect(restore(parts: 2).partial.count == 1)
        store.run(line: "HSET h own 1")
        let before = length
        #expect(restore().partial.map(\.key) == [Array("h".utf8)])
        #expect(restore().partial.count == 1)
        #expect(length == before && length != .integer(301))
    }

    @Test(arguments: [false, true])
    func `a partial key is written again once it is deleted or replaced`(replaces: Bool) {
        restore(parts: 2)
        if !replaces { store.run(line: "DEL h") }
        #expect(restore(replaces: replaces).partial.isEmpty)
        #expect(length == .integer(300))
        #expect(restore().partial.isEmpty)
    }

    @Test func `a finished key is an existing key to the next restore`() {
        restore()
        store.run(line: "HDEL h f0")
        restore()
        #expect(length == .integer(299))
    }
}
