import MartletFollowing
import Testing

@Suite struct CheckpointTests {
    @Test func `its text stays the same`() {
        var checkpoint = Checkpoint()
        #expect(checkpoint.bytes == [] && Checkpoint(bytes: []) == checkpoint)
        checkpoint.position = .init(.stream, offset: 1234, part: 5, database: 6)
        (checkpoint.generation, checkpoint.isSealed, checkpoint.nonce) = (2, true, .max)
        #expect(checkpoint.bytes == Array("2 3 1234 5 6 1 18446744073709551615".utf8))
        #expect(Checkpoint(bytes: checkpoint.bytes) == checkpoint)
    }

    @Test(arguments: ["x", "1 4 0 0 0 0 1", "1 3 -1 0 0 0 1", "1 3 0 0 0 0", "1 3 0 0 0 0 1 1"])
    func `another text is rejected`(text: String) {
        #expect(Checkpoint(bytes: Array(text.utf8)) == nil)
    }

    @Test func `it covers only offsets of its own stream`() {
        var checkpoint = Checkpoint()
        (checkpoint.generation, checkpoint.position) = (2, .init(.stream, offset: 10))
        #expect(checkpoint.covers(10, of: 2))
        #expect(!checkpoint.covers(11, of: 2) && !checkpoint.covers(0, of: 3))
        checkpoint.position.phase = .snapshot
        #expect(!checkpoint.covers(0, of: 2))
    }
}
