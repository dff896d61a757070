internal import MartletEssentials

/// The sending side of a `CollectionCopy`.
///
/// It sends the trees of a snapshot, and then, in rounds, what has changed since, until a round
/// takes one step. The copy then equals the current version.
public struct CopySource: Sendable {
    /// Writers may be faster than the copy.
    private static let roundsMax = 64
    /// What a changed cell counts besides its bytes: the receiver rewrites pages for it.
    private static let changeCost = 1 << 10

    private var target: Object
    private let stepSize: Int
    private var stage = CopyStage.start
    private var step = 0
    /// The items of the current tree that the receiver has.
    private var rank = 0
    private var round = 0
    /// What the round has yet to compare.
    private var unsent: [(type: CollectionType, old: PackedTree, new: PackedTree)] = []

    public init(_ object: Object, _ limits: PageLimits) {
        target = object
        stepSize = limits.stepSize
    }

    public var isDone: Bool { stage == .done }

    /// Nil if the copy cannot go on.
    ///
    /// - Parameter current: the object as it is now.
    public mutating func respond(to request: CopyRequest, current: Object) -> [UInt8]? {
        // After a deletion it is cheaper to start again.
        guard request.step == step, !isDone, round < Self.roundsMax,
            current.cellCount > target.cellCount / 8, target.needsCollections
        else { return nil }
        step += 1
        var body: [UInt8] = []
        switch stage {
        case .start, .done: advance()
        case .tree(let type, let isIndex):
            let tree = target.tree(type, isIndex: isIndex)
            send(tree, as: isIndex ? nil : type, request.offers, into: &body)
            if rank == tree.count { advance() }
        case .changes:
            guard let changes = nextChanges(towards: current) else { return nil }
            changes.encode(into: &body)
        }
        var bytes = [CopyStage.responseMarker]
        bytes.appendSized(target.outline())
        bytes += body
        bytes.append(UInt8(CopyStage.all.firstIndex(of: stage) ?? 0))
        bytes.appendChecksum()
        return target.isCorrupt ? nil : bytes
    }

    private mutating func advance() {
        let next = CopyStage.all.drop { $0 != stage }.dropFirst().first {
            guard case .tree(let type, let isIndex) = $0 else { return false }
            return !target.tree(type, isIndex: isIndex).isEmpty
        }
        (stage, rank) = (next ?? .changes, 0)
    }

    private mutating func send(
        _ tree: PackedTree, as type: CollectionType?, _ offers: [CopyRequest.Offer],
        into bytes: inout [UInt8]
    ) {
        func sendItems(upTo end: Int) {
            guard rank < end, bytes.count < stepSize else { return }
            var items = PackedItems()
            _ = tree.contains(in: rank..<end) {
                items.append($0)
                return bytes.count + items.size + PackedItems.overhead * items.count >= stepSize
            }
            bytes.append(1)
            items.encode(as: type, into: &bytes)
            rank += items.count
        }
        let first = rank
        for (index, offer) in offers.enumerated() {
            let (last, item) = tree.find(key: offer.lastKey, name: offer.lastName[...])
            let ranks = last + 1 - offer.count..<last + 1
            guard item != nil, ranks.lowerBound >= rank, tree.hashSum(of: ranks) == offer.hash
            else { continue }
            sendItems(upTo: ranks.lowerBound)
            guard rank == ranks.lowerBound else { break }
            bytes.appendVarint(UInt64(index + 2))
            rank = ranks.upperBound
        }
        if rank == first { sendItems(upTo: tree.count) }
        bytes.append(0)
    }

    private mutating func nextChanges(towards current: Object) -> CellChanges? {
        let isNewRound = unsent.isEmpty
        if isNewRound {
            unsent = CollectionType.allCases.map { ($0, target.tree($0), current.tree($0)) }
            (target, round) = (current, round + 1)
        }
        var changes = CellChanges()
        while case (let type, var old, var new)? = unsent.first {
            var items = PackedItems()
            let isComplete = old.forEachDifference(to: new) { [stepSize] old, new in
                if let new { items.append(new) } else if let old { items.appendName(of: old) }
                return items.count < 4 || items.size + Self.changeCost * items.count < stepSize
            }
            changes.add(items, of: type)
            if !isComplete {
                old.removeAll(through: items[items.count - 1])
                new.removeAll(through: items[items.count - 1])
                unsent[0] = (type, old, new)
            }
            guard !old.isCorrupt else { return nil }
            guard isComplete else { return changes }
            unsent.removeFirst()
        }
        if isNewRound { stage = .done }
        return changes
    }
}

extension PackedTree {
    fileprivate mutating func removeAll(through item: PackedItem) {
        let (rank, found) = find(key: item.key, name: item.name)
        let count = found == nil ? rank : rank + 1
        if count > 0 { replace(0..<count, with: PackedItems()) }
    }
}

extension Object {
    func tree(_ type: CollectionType, isIndex: Bool = false) -> PackedTree {
        collections?.table(type).map { isIndex ? $0.index : $0.cells } ?? PackedTree()
    }
}
