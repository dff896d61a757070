internal import MartletCommands
internal import MartletRecords

/// The steps that run a `MULTI` block. Each starts when the one before it has ended.
///
/// `BlockPlanner` makes it, and `TransactionExecution` follows it. A command is named by its
/// *place*, its index in the block.
struct ExecPlan {
    enum Step {
        /// Commands that a `Driver` runs atomically.
        case transaction(Part)
        /// A command that runs as it would outside a block.
        case command(Int)
    }

    /// The commands of one transaction.
    struct Part {
        var places: [Int] = []
        var items: [CommandList.Item] = []
        var hasScripts = false
        /// May repeat some.
        var keys: [ObjectKey] = []
        var mayWrite = false
        var watches: [WatchedKey] = []
        /// The `CONSISTENCY` settings of its commands. It runs at the highest of them.
        var settings: [ConsistencyOverride] = []
        /// Whether no earlier step has an effect, so that its failure is the reply to `EXEC`.
        var isFirst = true
        var mayRunUnprotected = false
        /// See `Transaction.isBestEffort`.
        var isBestEffort = false
    }

    var steps: [Step] = []
    var listings: DeferredListings
    /// Whether a command may write while the watched keys are not locked.
    var writesUnguarded = false

    init(commandCount: Int) { listings = DeferredListings(commandCount: commandCount) }

    var hasTransaction: Bool {
        steps.contains { if case .transaction = $0 { true } else { false } }
    }
}
