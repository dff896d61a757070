import MartletEssentials
import MartletPeerProtocol
import Testing

@Suite struct RunSequencesTests {
    private func read(_ frame: [UInt8]) throws -> PeerPayloadReader {
        var frames = PeerFrameReader(sizeMax: 1000)
        frames.append(frame.span)
        guard case .payload(let payload) = frames.next() else {
            throw DecodingError.invalid("frame")
        }
        return try PeerPayloadReader(payload)
    }

    @Test func `a number only rises, and the oldest run is forgotten first`() {
        var runs = RunSequences()
        for (life, sequence): (UInt64, UInt64) in [(2, 20), (1, 10), (3, 30), (3, 29), (2, 21)] {
            runs.raise(life, to: sequence, countMax: 2)
        }
        #expect([runs[1], runs[2], runs[3]] == [nil, 21, 30])
    }

    @Test func `the message and the frame's number survive the wire`() throws {
        var runs = RunSequences()
        runs.raise(5, to: 50, countMax: 2)
        var messages = try read(runs.frame)
        let message = try #require(try messages.next())
        guard case .control(let bytes) = message else { throw DecodingError.invalid("message") }
        #expect(RunSequences(control: bytes) == runs)

        var (writer, header) = (PeerFrameWriter(), PeerFrameHeader(epoch: 1))
        header.durableSequence = 77
        writer.append(message)
        messages = try read(writer.take(header: header))
        #expect(messages.header == header)
        #expect(try messages.next() == message && messages.next() == nil)
    }
}
