internal import MartletEssentials

/// Client IDs are unique in the cluster, name their node, and fit the 53 bits of a double.
enum ClientID {
    private static let serialBits: Int64 = 37

    static func make(_ serial: Int64, on node: NodeNumber) -> Int64 {
        Int64(node.rawValue &- 1) << serialBits | serial & (1 << serialBits - 1)
    }

    static func node(of id: Int64) -> NodeNumber? {
        UInt16(exactly: id >> serialBits + 1).map(NodeNumber.init(rawValue:))
    }
}
