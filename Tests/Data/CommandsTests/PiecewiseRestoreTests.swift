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

    /// Runs a restore without `--replace`, which stops after that many parts.
    @discardableResult
    private func restore(parts: Int = .max) -> PiecewiseRestore {
        var (restore, left) = (PiecewiseRestore(backup: "b", replaces: false), parts)
        _ = try? restore.write(object, to: Array("h".utf8), in: .zero, nowMs: 1000) {
            request throws(Stopped) in
            if request.operation.name == "martlet.extend" { left -= 1 }
            guard left >= 0 else { throw Stopped() }
            return store.run(request)
        }
        return restore
    }

    @Test func `a key that an interrupted restore has begun is written again`() {
        restore(parts: 2)
        #expect(length != .integer(0) && length != .integer(300))
        restore()
        #expect(length == .integer(300))
    }

    @Test func `a finished key is an existing key to the next restore`() {
        restore()
        store.run(line: "HDEL h f0")
        restore()
        #expect(length == .integer(299))
    }

    @Test func `a failed restore deletes its partial key`() {
        var failed = restore(parts: 2)
        failed.abandon(isChanged: false) { !store.run($0).isError }
        #expect(failed.partial == nil && length == .integer(0))
        store.run(line: "HSET h own 1")
        restore()
        #expect(length == .integer(1))
    }

    @Test func `a partial key that cannot be deleted is reported, and written again`() {
        var failed = restore(parts: 2)
        failed.abandon(isChanged: false) { _ in false }
        #expect(failed.partial != nil)
        restore()
        #expect(length == .integer(300))
    }

    @Test func `a partial key that a client has changed is reported, and kept`() {
        var failed = restore(parts: 2)
        store.run(line: "HSET h own 1")
        failed.abandon(isChanged: true) { !store.run($0).isError }
        restore()
        let own = store.run(line: "HEXISTS h own")
        #expect(failed.partial != nil && own == .integer(1))
    }
}
