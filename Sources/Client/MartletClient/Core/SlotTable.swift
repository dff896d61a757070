internal import MartletHashSlots
internal import MartletRESP

/// Which nodes hold which slots, as a cluster tells its clients by `CLUSTER SLOTS`.
struct SlotTable: Sendable, Equatable {
    /// More than any cluster has: what a node may make a client keep.
    static let nodesMax = 1024
    private static let replicasMax = 16

    /// Every node that has slots, in the order in which they were told.
    private(set) var nodes: [Endpoint] = []
    /// For each of them, the part of its slots of which it is the first replica; above 0. First
    /// places are dealt out by weight, so who chooses among replicas by this follows the weights.
    private(set) var weights: [Double] = []
    /// Whether every node holds every slot.
    private(set) var isEverywhere = false
    /// The different lists of replicas, as places in `nodes`.
    private var lists: [[Int]] = [[]]
    /// For each slot the place of its list.
    private var listOfSlot = [UInt16](repeating: 0, count: slotCount)

    /// The places in `nodes` of those that hold `slot`, the first of its replicas first.
    func replicas(of slot: UInt16) -> [Int] { lists[Int(listOfSlot[Int(slot)])] }

    /// The node that is first among the replicas of `slot`; nil when nobody has it.
    func first(of slot: UInt16) -> Endpoint? { replicas(of: slot).first.map { nodes[$0] } }

    /// Reads `[[first, last, [host, port, …], …], …]`; nil for anything else, and for an empty
    /// table.
    ///
    /// - Parameter asked: who told. A node that does not know its own name leaves it out.
    init?(_ reply: MartletRESP.Reply, from asked: Endpoint) {
        guard case .array(let ranges) = reply, ranges.count <= slotCount else { return nil }
        for range in ranges {
            guard case .array(let fields) = range, fields.count >= 3,
                case .integer(let low) = fields[0], case .integer(let high) = fields[1],
                0 <= low, low <= high, high < slotCount
            else { return nil }
            var list: [Int] = []
            for field in fields.dropFirst(2).prefix(Self.replicasMax) {
                guard let endpoint = Self.endpoint(field, asked) else { return nil }
                let node = nodes.firstIndex(of: endpoint) ?? nodes.count
                guard node < Self.nodesMax else { return nil }
                if node == nodes.count { nodes.append(endpoint) }
                if !list.contains(node) { list.append(node) }
            }
            assign(list, to: Int(low)...Int(high))
        }
        guard !nodes.isEmpty else { return nil }
        var slots = Array(repeating: (led: 1.0, held: 1.0), count: nodes.count)
        for list in listOfSlot.lazy.map({ [lists] in lists[Int($0)] }) where !list.isEmpty {
            slots[list[0]].led += 1
            for node in list { slots[node].held += 1 }
        }
        isEverywhere = lists.dropFirst().allSatisfy { [nodes] in $0.count == nodes.count }
        weights = slots.map { $0.led / $0.held }
    }

    private mutating func assign(_ list: [Int], to slots: ClosedRange<Int>) {
        // Ranges beside each other often have the same replicas in turn: few lists, soon found.
        let place = lists.lastIndex(of: list) ?? lists.count
        if place == lists.count { lists.append(list) }
        for slot in slots { listOfSlot[slot] = UInt16(place) }
    }

    private static func endpoint(_ field: MartletRESP.Reply, _ asked: Endpoint) -> Endpoint? {
        guard case .array(let parts) = field, parts.count >= 2,
            case .integer(let number) = parts[1],
            let port = UInt16(exactly: number), port > 0
        else { return nil }
        switch parts[0] {
        case .bulk(let bytes) where !bytes.contains(0):
            let host = String(decoding: bytes, as: UTF8.self)
            return Endpoint(host: host.isEmpty || host == "?" ? asked.host : host, port: port)
        case .null: return Endpoint(host: asked.host, port: port)
        case .simple, .error, .integer, .bulk, .nullArray, .array, .map, .set, .push, .double,
            .boolean, .bigNumber, .verbatim, .pairs, .keyed, .decimal, .versioned:
            return nil
        }
    }
}
