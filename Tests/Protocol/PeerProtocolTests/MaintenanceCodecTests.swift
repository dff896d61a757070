import MartletPeerProtocol
import Testing

/// The bytes of the background jobs' messages, as released nodes send and expect them.
@Suite struct MaintenanceCodecTests {
    private let key = PeerKey(position: 5, bytes: [0x6b])
    private let five = "0500000000000000"

    private func expect(_ message: PeerMessage, _ golden: String) {
        let frame = PeerSamples.frame([message])
        let hex = frame[53...].map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        #expect(hex == golden)
        #expect(PeerSamples.messages(Array(frame[12...])) == [message])
    }

    @Test func requests() {
        let tombstones = [PeerTombstone(key: key, digest: 5)]
        let keys = KeyRangeDigests(from: [1], to: [2], .behind, scale: 3, digests: [4])
        let root = PartitionRoot(partition: 258, digest: 5)
        let node = TreeNode(first: 2, digest: 5)
        let golden: [(MaintenanceRequest, kind: String, String)] = [
            (.antiEntropy(.roots([root])), "04", "010201\(five)"),
            (.antiEntropy(.sums(scale: 3, span: 1, [node])), "0e", "030100010205000000"),
            (.antiEntropy(.sums(scale: 0, span: 32, [node])), "0e", "0020000102\(five)"),
            (.antiEntropy(.keys(keys)), "0f", "0101010202030104"),
            (.purge(.latestTimestamp), "0d", "ffffffffffffffff"),
            (.purge(.passWatermark(ms: 5)), "0d", five), (.purge(.hints), "0c", ""),
            (.purge(.confirm(tombstones)), "0a", "01\(five)016b\(five)"),
            (.purge(.delete(tombstones, watermarkMs: 5)), "0b", "\(five)01\(five)016b\(five)"),
            (.watermark(ownMs: 5), "0d", five),
            (.stream(from: [7]), "10", "0107"),
            (.antiEntropy(.counts(scale: 3, span: 1, [node])), "12", "030100010205000000"),
        ]
        for (request, kind, rest) in golden {
            let message = request.message(id: 1, position: 5)
            expect(message, "0b01\(kind)\(five)\(rest)")
            guard case .tree(_, let wire) = message else { continue }
            let isPurge = if case .purge = request { true } else { false }
            #expect(MaintenanceRequest(wire, isFromPurge: isPurge) == request)
        }
        expect(FetchRequest(key, timeoutMs: 9).message(id: 1), "020109\(five)016b0000000000000000")
        expect(.handoff(id: 1, entries: [.init(key: key, record: [7])]), "090101\(five)016b0107")
        expect(.hintsWanted(id: 1, key: key), "0a01\(five)016b")
    }

    private func expect<Response: MaintenanceResponse & Equatable>(
        _ response: Response, _ golden: String, _ decode: (PeerMessage) -> Response?
    ) {
        expect(response.message(id: 1), "2a01" + golden)
        #expect(decode(response.message(id: 1)) == response)
        #expect(decode(.refused(id: 1, .epoch)) == nil)
    }

    @Test func responses() {
        let purge: [(PurgeRequest, PurgeResponse, String)] = [
            (.latestTimestamp, .latestTimestamp(ms: 5), "03\(five)"),
            (.latestTimestamp, .latestTimestamp(ms: nil), "0100"),
            (.passWatermark(ms: 5), .watermarkPassed, "0100"),
            (.hints, .hints(areKept: false), "0100"), (.hints, .hints(areKept: true), "01010000"),
            (.confirm([]), .rejected([258]), "01010201"),
            (.delete([], watermarkMs: 5), .rejected([]), "0100"),
        ]
        for (request, response, golden) in purge {
            expect(response, golden) { PurgeResponse($0, to: request) }
        }
        expect(AntiEntropyResponse.differing([258]), "01010201", AntiEntropyResponse.init)
        expect(AntiEntropyResponse.wanted([3], until: nil), "0200010300", AntiEntropyResponse.init)
        expect(AntiEntropyResponse.wanted([], until: [9]), "02010900", AntiEntropyResponse.init)
        expect(WatermarkResponse.later(ms: 5), "03\(five)", WatermarkResponse.init)
        expect(WatermarkResponse.notLater, "0100", WatermarkResponse.init)
        expect(
            StreamResponse([7], next: [9], scale: 2), "040109020107", StreamResponse.init)
        expect(StreamResponse([], next: nil, scale: 2), "04000200", StreamResponse.init)
        expect(
            AntiEntropyResponse.sums([RunSum(marks: 5, locator: 5, count: 3)]),
            "0601\(five)\(five)03", AntiEntropyResponse.init)
        let refusal = HandoffRefusal(index: 3, reason: .clock)
        expect(.handedOver(id: 1, windowBytes: 9, refused: [refusal]), "280109010302")
        expect(.hintsKept(id: 1, hints: []), "290100")
        #expect(FetchResponse(.differs(id: 1, record: [])) == .absent)
    }
}
