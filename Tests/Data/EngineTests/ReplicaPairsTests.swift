import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletEngine

@Suite struct ReplicaPairsTests {
    @Test func `a comparison from the pass that invalidates it does not count`() {
        let partition = PartitionID(rawValue: 0)
        var pairs = ReplicaPairs()
        pairs.all = [ReplicaPair(partition: partition, peer: NodeNumber(rawValue: 2), sinceNs: 1)]
        pairs.all[0].noteEqual(asOf: 100)
        pairs.invalidate(partition, 100)
        #expect(!pairs.isEqual(partition, sinceNs: 100) && pairs.all[0].dueNs == 101)
    }
}
