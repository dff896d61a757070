import MartletCommands
import MartletEssentials
import MartletRecords
import Testing

@testable import MartletEngine

@Suite struct ForwardRequestTests {
    /// Else a third node would be asked while the second try goes on: the command would run twice.
    @Test func `a refusal that comes twice is none of the second try`() {
        let request = Request(
            origin: .client(1), key: ObjectKey(Array("k".utf8)), operation: .get,
            consistency: Consistency(r: 2, w: 2, timeoutMs: 1000))
        var queues = KeyQueues()
        let lane = queues.openLane(for: request)
        let entry = queues.add(
            PendingCommand(request: request, arrivedNs: 0, sequence: 1), to: lane)
        var flight = ForwardRequest(entry: entry)
        let node = NodeNumber(rawValue: 2)
        let number: UInt64 = 5 << 36 | 7
        flight.last = .init(node: node, atNs: 0)
        #expect(flight.expects(number, from: node))
        flight.last = .init(node: node, atNs: 1, isSecondTry: true)
        #expect(!flight.expects(number, from: node))
        #expect(flight.expects(number | ForwardRequest.secondTry, from: node))
        #expect(!flight.expects(number, from: NodeNumber(rawValue: 3)))
    }
}
