import MartletEssentials
import MartletMembership

extension Topology {
    /// Members 1 to `count`, which have joined while the cluster was empty.
    static func of(_ count: Int, n: Int = 3) throws -> Topology {
        let first = founded(
            by: description(1), clusterID: UniqueID(high: 1, low: 2), n: n, partitions: 64)
        return try (1...count).reduce(first) {
            try $0.applying(.join(description($1)), clusterIsEmpty: true)
        }
    }

    static func description(_ index: Int) -> MemberDescription {
        func address(_ port: Int) -> String { "127.0.0.1:\(7000 + 10 * index + port)" }
        return MemberDescription(
            id: UniqueID(high: 0xA, low: UInt64(index)),
            addresses: MemberAddresses(peer: address(0), client: address(1), admin: address(2)),
            zone: "", weight: MemberDescription.weightDefault)
    }

    func planning(_ change: TopologyChange) throws -> Topology {
        try applying(change, clusterIsEmpty: false)
    }
}

func node(_ number: Int) -> NodeNumber { NodeNumber(rawValue: UInt16(number)) }
