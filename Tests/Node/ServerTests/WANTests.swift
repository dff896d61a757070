import MartletEssentials
import MartletPeerProtocol
import Testing

@testable import MartletServer

/// The compression and the rate limit of traffic between regions.
@Suite struct WANTests {
    private static let secondNs: UInt64 = 1_000_000_000

    private func frame(_ bytes: [UInt8]) -> [UInt8] {
        var writer = PeerFrameWriter()
        writer.append(.control(bytes))
        return writer.take(header: PeerFrameHeader(epoch: 1))
    }

    private func payload(_ frame: [UInt8]) -> [UInt8] {
        Array(frame[CompressedFrame.prefixSize...])
    }

    @Test(arguments: CompressedFrame.Codec.allCases)
    func `a compressed frame is restored, and a wrong size is refused`(
        codec: CompressedFrame.Codec
    ) throws {
        let compressor = FrameCompressor()
        let plain = frame([UInt8](repeating: 7, count: 10_000))
        let packed = payload(compressor.compress(plain, with: codec))
        #expect(packed.count < 1000 && CompressedFrame.isCompressed(packed))
        #expect(!CompressedFrame.isCompressed(payload(plain)))
        #expect(try compressor.decompress(packed) == payload(plain))
        for index in 1..<CompressedFrame.headerSize {
            var changed = packed
            changed[index] ^= 1
            #expect(throws: DecodingError.self) { try compressor.decompress(changed) }
        }
        #expect(throws: DecodingError.self) { try compressor.decompress(Array(packed.dropLast())) }
    }

    @Test(arguments: CompressedFrame.Codec.allCases)
    func `a frame that would not shrink is sent as it is`(codec: CompressedFrame.Codec) {
        var random = SeededRandom(seed: 1)
        let noise = (0..<10_000).map { _ in UInt8.random(in: 0...255, using: &random) }
        let unpacked = [UInt8](repeating: 0, count: CompressedFrame.prefixSize) + noise
        #expect(FrameCompressor().compress(unpacked, with: codec) == unpacked)
    }

    @Test func `frames leave at the rate, and a long queue admits no more`() {
        var schedule = WANSchedule(rate: 1000)
        let nowNs = 10 * Self.secondNs
        let first = schedule.reserve(1000, .foreground, nowNs: nowNs)
        let second = schedule.reserve(1000, .foreground, nowNs: nowNs)
        #expect(first <= nowNs && second == first + Self.secondNs)
        #expect(!schedule.admits(.foreground, nowNs: nowNs))
        #expect(schedule.admits(.foreground, nowNs: nowNs + 2 * Self.secondNs))
    }

    @Test(arguments: [(8 << 20, 3), (40 << 10, 600)])
    func `writes that no client waits for leave room for requests`(size: Int, count: Int) {
        var schedule = WANSchedule(rate: 2 << 20)
        let nowNs = 10 * Self.secondNs
        #expect(schedule.priority(ofDeferrable: 1000, nowNs: nowNs) == .foreground)
        for _ in 0..<count {
            let priority = schedule.priority(ofDeferrable: size, nowNs: nowNs)
            _ = schedule.reserve(size, priority, nowNs: nowNs)
        }
        #expect(schedule.admits(.foreground, nowNs: nowNs))
        #expect(schedule.reserve(100, .foreground, nowNs: nowNs) <= nowNs + Self.secondNs / 20)
    }

    @Test func `the background delays no foreground frame, and pays for it`() {
        var schedule = WANSchedule(rate: 1000)
        let nowNs = 10 * Self.secondNs
        let first = schedule.reserve(5000, .background, nowNs: nowNs)
        #expect(schedule.admits(.foreground, nowNs: nowNs))
        #expect(!schedule.admits(.background, nowNs: nowNs))
        let urgent = schedule.reserve(1000, .foreground, nowNs: nowNs)
        let second = schedule.reserve(1, .background, nowNs: nowNs)
        #expect(urgent <= nowNs && second == first + 6 * Self.secondNs)
    }
}
