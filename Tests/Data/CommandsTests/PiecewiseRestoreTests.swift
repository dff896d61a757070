import MartletCommands
import MartletObjects
import MartletPlacement
import MartletRESP
import Testing

/// Restores the hash `h`, whose 300 fields take five parts, and which expires.
@Suite final class PiecewiseRestoreTests {
    private struct Stopped: Error {}

    private static let partial = KeyRestore.Result.leftOut(PiecewiseRestore.partlyWritten)
    private let object: Object
    private var store = ModelStore(nowMs: 1000)

    init() throws {
        store.collectionSizeMax = 1 << 30
        var source = store
        let value = [UInt8](repeating: 0, count: 4000)
        let fields = (0..<300).flatMap { [Array("f\($0)".utf8), value] }
        _ = source.run([Array("HSET".utf8), Array("h".utf8)] + fields)
        _ = source.run(line: "EXPIRE h 50")
        object = try #require(source.object("h"))
    }

    private var length: Reply { store.run(line: "HLEN h") }

    /// Runs a restore, which stops after that many parts. Nil if it has stopped.
    @discardableResult
    private func restore(
        parts: Int = .max, replaces: Bool = false, within limits: PiecewiseRestore.Limits = .init()
    ) -> KeyRestore.Result? {
        var restore = PiecewiseRestore(of: Array("h".utf8), in: .zero, replaces: replaces)
        var left = parts
        return try? restore.write(object, within: limits, nowMs: 1000) {
            request throws(Stopped) in
            if request.operation.name == "martlet.extend" { left -= 1 }
            guard left >= 0 else { throw Stopped() }
            return store.run(request)
        }
    }

    @Test func `a partial key is reported by every restore, and keeps a client's writes`() {
        #expect(restore(parts: 2) == nil)
        store.run(line: "HSET h own 1")
        let before = length
        #expect([restore(), restore()] == [Self.partial, Self.partial])
        #expect(length == before && length != .integer(301))
    }

    @Test func `a partial key has its TTL`() {
        restore(parts: 2)
        #expect(store.run(line: "TTL h") == .integer(50))
    }

    @Test(arguments: [false, true])
    func `a partial key is written again once it is deleted or replaced`(replaces: Bool) {
        restore(parts: 2)
        if !replaces { store.run(line: "DEL h") }
        #expect(restore(replaces: replaces) == .written)
        #expect(length == .integer(300))
        #expect(restore() == .skipped)
    }

    @Test func `a finished key is an existing key to the next restore`() {
        restore()
        store.run(line: "HDEL h f0")
        #expect(restore() == .skipped)
        #expect(length == .integer(299))
    }

    @Test func `an existing key is replaced by one write`() {
        store.run(line: "HSET h own 1")
        #expect(restore(parts: 0, replaces: true) == .written)
        #expect(length == .integer(300) && store.run(line: "TTL h") == .integer(50))
    }

    @Test func `an existing key stays if its replacement is rejected`() {
        store.run(line: "HSET h own 1")
        store.collectionSizeMax = 1 << 19
        #expect(![.written, .skipped, nil].contains(restore(replaces: true)))
        #expect(store.run(line: "HGET h own") == .bulk("1"))
        #expect(restore() == .skipped)
    }

    @Test(arguments: 0..<3) func `no part is written of a key that exceeds a limit`(kind: Int) {
        var limits = PiecewiseRestore.Limits()
        if kind == 0 { limits.collectionSizeMax = 1 << 19 }
        if kind == 1 { limits.boundSizeMax = 1 << 19 }
        if kind == 2 { limits.quotaRoom = 1 << 19 }
        #expect(![.written, .skipped, nil].contains(restore(within: limits)))
        #expect(length == .integer(0))
    }
}
