internal import MartletCommands
internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletSearch

/// One node of a cluster: a disk, clocks, and, while it runs, a process.
final class Machine {
    let index: Int
    let description: MemberDescription
    /// Where it takes other nodes' connections. No two that run do so at one place.
    var listens: String
    var disk = Disk() {
        didSet { pages.records.update { $0 = disk.records.cells } }
    }
    let pages = SimulatedPages(CellRecords())
    /// The highest feature level of the build that is installed.
    var highestLevel = FeatureLevel.highest
    /// The level of the topology by which its process accepts connections.
    var servedLevel = FeatureLevel.initial
    /// How far its wall clock is ahead.
    var skewMs: Int64 = 0
    /// An error of what it takes for the common clock, which no node detects or corrects.
    var hiddenSkewMs: Int64 = 0
    /// When its disk was replaced by an earlier one.
    var restoresNs: [UInt64] = []
    var restoredNs: UInt64? { restoresNs.last }
    var wasRestored: Bool { restoredNs != nil }
    /// Whether other members have told it that its directory is an earlier state, or it has started
    /// with unverified partitions, which it cannot distinguish from that.
    var wasFoundRolledBack = false
    /// Counts the machine's starts.
    var boot: UInt64 = 1
    /// Where the common clock stood when its last process ended, while the machine runs on.
    var clockMarkNs: Int64?
    /// Whether its last process has ended without a clean stop.
    var wasUnclean = false
    /// Since when its disk is below the floor; nil if it has space.
    var fullSinceNs: UInt64?
    /// Counts starts: what was planned for an earlier life does not happen.
    var life = 0
    var process: Process?
    /// Batches wait until the test lets them be written, and synced.
    var isDiskHeld = false
    /// How many times as long as others its disk takes.
    var diskSlowness = 1
    /// What each fsync takes longer, while writes do not.
    var syncDelayMs: UInt64 = 0
    /// How long each of its requests for a collection's cells is held back, in ms.
    var fetchDelayMs: UInt64 = 0
    /// How long each pass of its loops takes at least, in ms: others use the machine's processors.
    var passMsMin = 0
    /// The process stands still (SIGSTOP); what should have happened to it waits.
    var isPaused = false
    var waiting: [Cluster.Happening] = []
    var fuse: Fuse?
    var stall: Stall?
    /// Loops that its next process has.
    var shards: Int
    /// What the run waits for the process to do. Gone when it ends.
    var traps: [Trap] = []
    /// When its log said last that it alone decides: what it did then nobody else need have.
    var soleVoterNs: UInt64 = 0
    /// Its next write or sync fails, which ends the process.
    var isDiskFailing = false
    /// It is no member any more, and never started again.
    var isRetired = false

    /// Ends the process in the midst of its work.
    struct Fuse {
        /// Effects, writes and syncs that are still carried out.
        var steps: Int
        var losesPower: Bool
    }

    /// Lets a loop stand still in the midst of its work, or the whole process.
    struct Stall {
        /// Effects, writes and frames that are still carried out.
        var steps: Int
        var ns: UInt64
        var isOfProcess: Bool
    }

    /// What a node does when it is likely to matter that something goes wrong.
    enum Trap {
        /// It takes something for committed.
        case commit
        /// It gives somebody else its vote.
        case vote
        /// It says that it leads.
        case leading
        /// It sends entries to the first of those that it leads.
        case entries
        /// The same, of entries that say who votes.
        case voters
        /// It says that it has what its leader has sent.
        case confirmation

        func isSprung(by message: PeerMessage) -> Bool {
            guard case .control(let bytes) = message, ControlMessage.isConsensus(bytes),
                case .consensus(let message)? = try? ControlMessage(decoding: bytes)
            else { return false }
            return switch (self, message.kind) {
            case (.vote, .vote(isGranted: true, let election)): election != .preliminary
            case (.leading, .append), (.confirmation, .appended): true
            case (.entries, .append(_, _, let entries)): !entries.isEmpty
            case (.voters, .append(_, _, let entries)):
                entries.contains { $0.payload.electorate != nil }
            default: false
            }
        }
    }

    var isRunning: Bool { process != nil }
    var isStalled: Bool { process?.shards.contains { $0.isStalled } ?? false }
    var number: NodeNumber { NodeNumber(rawValue: UInt16(index)) }
    var name: String { Self.name(index) }

    init(_ description: MemberDescription, index: Int, shards: Int) {
        self.index = index
        self.description = description
        listens = description.addresses.peer
        self.shards = shards
    }

    /// Node 1 is A. Those after Z go by their numbers.
    static func name(_ index: Int) -> String {
        guard index <= 26 else { return "\(index)" }
        return String(decoding: [UInt8(ascii: "A") + UInt8(index - 1)], as: UTF8.self)
    }

    static func index(_ name: String) -> Int? {
        guard name.utf8.count == 1, let letter = name.utf8.first, letter >= UInt8(ascii: "A"),
            letter <= UInt8(ascii: "Z")
        else { return nil }
        return Int(letter - UInt8(ascii: "A")) + 1
    }
}

/// What is in a running node's memory: the machines of the engine, and what the server keeps for
/// them.
final class Process {
    /// Nil until a job needs it.
    var jobs: NodeJobs?
    let sessions = NodeSessions()
    /// As it has announced to the other nodes.
    var isCatchingUp = false

    /// One data plane and its loop.
    final class Shard {
        var plane: DataPlane
        /// What it serves by, and what requests run under by that.
        var topology: Topology
        var rules: ConsistencyRules
        var inbox: [LoopInput] = []
        /// What the current pass has taken from the inbox.
        var inputs: [LoopInput] = []
        /// Since when the next pass is planned; nil when none is.
        var passPlannedNs: UInt64?
        /// What the pass under way has still to do, and what follows from what it did last.
        var work = FIFO<LoopWork>()
        var effects = EffectQueue()
        /// What sessions have submitted in this pass.
        var intake = FIFO<ShardEvent>()
        /// The cells as the data plane has stored them, written or not: for the ledger.
        var cells = CellRecords()
        /// The latest reading of the clocks; nil between passes.
        var passNow: Now?
        /// When that was.
        var clockReadNs: UInt64 = 0
        /// The loop stands still in the midst of a pass.
        var isStalled = false
        /// Whether the data plane has had an effect since the last tick.
        var wasActive = false
        /// When it last had an event at which it could serve commands; 0 before the first.
        var servedNs: UInt64 = 0
        /// What the shard's timer is set to; .max for nothing.
        var wakeNs = UInt64.max
        /// What this pass has stored so far.
        var changes: [WriteBatch.Change] = []
        var wantsSync = false
        /// Which batches are on the disk, and what waits for them.
        var pass: Pass
        /// A worker writes batches of this shard: those that come meanwhile wait behind them.
        var isWritingLate = false
        /// The files that streams are writing, by stream. Looked up and never iterated.
        var streamFiles: [UInt64: [Record]] = [:]
        /// What leaves at the end of this pass, one frame a connection.
        var outbox: [Outgoing] = []
        /// When the commands that this pass has forwarded arrive, by node. Never iterated.
        var forwardArrivalsNs: [Int: UInt64] = [:]

        init(plane: DataPlane, topology: Topology, rules: ConsistencyRules, pass: Pass) {
            self.plane = plane
            self.topology = topology
            self.rules = rules
            self.pass = pass
        }

        struct Outgoing {
            var target: Int
            var connection: Connection
            var isAnswer: Bool
            var messages: [PeerMessage] = []
            var writer = PeerFrameWriter()
            /// The earliest arrival of a frame with forwarded commands; nil for other frames.
            var notBeforeNs: UInt64?
        }

        /// Queues the parts of a pass over everything in the inbox.
        func queuePass() {
            swap(&inputs, &inbox)
            for index in inputs.indices { work.append(.receive(index)) }
            work.append(.commit)

            work.append(.sendFrames)
            work.append(.answerClients)
            work.append(.end)
        }

        /// Whether another pass has to follow.
        var hasMoreToDo: Bool { !inbox.isEmpty || !outbox.isEmpty || plane.readHasOpenBatch() }

        /// Whether nothing waits to be taken in or carried out.
        var isIdle: Bool {
            inbox.isEmpty && work.isEmpty && effects.isEmpty && intake.isEmpty && changes.isEmpty
        }
    }

    var shards: [Shard]
    let indexes: NodeIndexes
    var control: ControlPlane
    var detector: FailureDetector
    var book: AddressBook
    /// Tries to connect to each node since that was done last. Looked up and never iterated.
    var tries: [Int: Int] = [:]
    /// Its address is told again from then on, if another one is written down.
    var tellAgainNs: UInt64 = 0
    /// The topology whose members the detector knows.
    var detectorEpoch: UInt64 = 0
    var clock: CommonClock
    var controlQueue = ControlQueue()
    /// The write of the log that is on its way to the disk.
    var persisting: RaftWrite?
    /// The same for the directory's level.
    var raising: FeatureLevel?
    /// The epoch that the shards are about to serve by, and to make durable what it drops.
    var adopting: UInt64?
    var inspections: [Preparation] = []
    /// Batches that the disk has not taken yet, in their order.
    var unwritten: [Disk.Batch] = []
    var isSyncing = false

    init(
        shards: [Shard], indexes: NodeIndexes, control: ControlPlane, detector: FailureDetector,
        clock: CommonClock,
        book: AddressBook
    ) {
        self.shards = shards
        self.indexes = indexes
        self.control = control
        self.detector = detector
        self.clock = clock
        self.book = book
    }

    deinit { sessions.release() }
}
