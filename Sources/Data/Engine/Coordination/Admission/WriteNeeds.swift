internal import MartletCommands
internal import MartletObjects

/// What a write asks of the nodes that store it.
struct WriteNeeds: Sendable {
    /// In ascending order of the disk space that it takes.
    enum Space: Comparable, Sendable {
        case deletion
        /// It removes elements, or stores what is left of a document's value.
        case removal
        /// It changes the key's TTL.
        case expiry
        /// It stores a little so that data can be consumed, as `XREADGROUP` does.
        case bookkeeping
        case growth
    }

    var space: Space
    /// Whether it takes elements, which are lost to the client if it gets no reply.
    var consumes = false
    /// Whether it changes part of a value.
    var isPartial = false

    init(_ space: Space, isPartial: Bool = false) {
        self.space = space
        self.isPartial = isPartial
    }

    @inline(__always)
    init(_ mutation: ObjectMutation, of operation: Operation) {
        switch mutation {
        case .plain(.assign), .plain(.increment), .plain(.incrementDecimal), .imported:
            self.init(.growth)
        case .plain(.replace) where operation.mayUseReserve: self.init(.bookkeeping)
        case .plain(.replace):
            self.init(operation.removesData ? .removal : .growth)
            consumes = operation.removesData
        case .dynamo(let value, _): self.init(value == nil ? .deletion : .growth)
        case .plain(.delete): self.init(.deletion)
        case .plain(.vacate):
            self.init(.deletion)
            consumes = true
        case .plain(.setDeadline), .probe: self.init(.expiry, isPartial: true)
        case .plain(.edit(let edits)): self.init(editing: edits, operation)
        }
    }

    private init(editing edits: Edits, _ operation: Operation) {
        if operation.mayUseReserve {
            self.init(.bookkeeping, isPartial: true)
            consumes = !operation.isDecision && !operation.isReinsertion
        } else if edits.isRemoval || operation.removesData {
            self.init(.removal, isPartial: true)
            consumes = true
        } else {
            self.init(edits.isBookkeeping ? .bookkeeping : .growth, isPartial: true)
        }
    }

    /// Adds a later write of the same transaction to the same key.
    mutating func add(_ later: WriteNeeds) {
        space = max(space, later.space)
        consumes = consumes || later.consumes
        isPartial = isPartial && later.isPartial
    }
}
