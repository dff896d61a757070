/// What goes wrong in runs.
///
/// Each seed draws which of them may happen, so that some runs see one kind again and again and
/// others a mixture ("swarm testing", Groce et al., ISSTA 2012).
enum Fault: Int, CaseIterable, Sendable {
    case cut, oneWayCut, isolation, split, flapping, reconnect
    case loss, duplication, delay
    case pause, crash, crashInPass, powerLoss, powerLossInPass, blackout, stop, longAbsence
    case diskError, slowDisk, corruption, nearlyFull
    case busyLoops, loopStall, processStall, longPause, stragglers
    case clockSkew, clockJump
    case addressChange, addressSwap, rivalAdmins, wipedNode
    case otherLoops
    case exchangedAddresses, takenAddress
    case diskPutBack, copiedDisks
    case clockLost
    case blackoutAfterRead
    case flush
    case isolationAfterRead
    case flushAtReturn
    case linkCut, hungDisk, catchingUp
    case burstAfterCut

    /// In the summary.
    var name: String {
        switch self {
        case .cut: "cut"
        case .oneWayCut: "one-way cut"
        case .isolation: "node isolated"
        case .split: "cluster split"
        case .flapping: "flapping link"
        case .reconnect: "connection reset"
        case .loss: "messages lost"
        case .duplication: "messages duplicated"
        case .delay: "messages late"
        case .pause: "pause"
        case .crash: "crash"
        case .crashInPass: "crash between effects"
        case .powerLoss: "power loss"
        case .powerLossInPass: "power loss between effects"
        case .blackout: "power loss everywhere"
        case .stop: "orderly stop"
        case .longAbsence: "long absence"
        case .diskError: "disk write error"
        case .slowDisk: "slow disk"
        case .corruption: "corrupt record"
        case .nearlyFull: "disk nearly full"
        case .busyLoops: "slow loops"
        case .loopStall: "event loop stall"
        case .processStall: "process stall"
        case .longPause: "pause beyond all timeouts"
        case .stragglers: "messages very late"
        case .clockSkew: "clock skew"
        case .clockJump: "clock jump"
        case .addressChange: "address change"
        case .addressSwap: "members exchange addresses"
        case .otherLoops: "shard count changed"
        case .rivalAdmins: "two admins at once"
        case .wipedNode: "wiped node"
        case .exchangedAddresses: "addresses exchanged"
        case .takenAddress: "address taken over"
        case .clockLost: "clock wrong by hours or years"
        case .diskPutBack: "disk restored"
        case .copiedDisks: "all disks copied"
        case .blackoutAfterRead: "power loss everywhere after a read"
        case .flush: "flush"
        case .isolationAfterRead: "node isolated after a read"
        case .flushAtReturn: "flush as a node returns"
        case .linkCut: "single links cut"
        case .hungDisk: "disk hangs"
        case .catchingUp: "replica catching up"
        case .burstAfterCut: "cut that delivers in a burst"
        }
    }
}
