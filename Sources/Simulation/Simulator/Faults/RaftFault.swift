/// What goes wrong in runs about agreement besides, aimed at those who decide.
enum RaftFault: Int, CaseIterable, Sendable {
    case leaderCrash, leaderCut, leaderMuted, leaderDeafened, handover
    case crashAfterVote, crashAfterOneAppend, crashAfterConfirmation, crashAfterCommit
    case randomSplit, splitAtVotersChange, rivalCandidates
    case voterChange, voterChangeAtElection
    case join, leave

    /// In the summary.
    var name: String {
        switch self {
        case .leaderCrash: "leader crashes"
        case .leaderCut: "leader cut off"
        case .leaderMuted: "leader's messages lost"
        case .leaderDeafened: "leader receives nothing"
        case .handover: "leadership transfer requested"
        case .crashAfterVote: "crash after a vote"
        case .crashAfterOneAppend: "crash after one append"
        case .crashAfterConfirmation: "crash after an acknowledgement"
        case .crashAfterCommit: "crash after a commit"
        case .randomSplit: "random network partition"
        case .splitAtVotersChange: "network partition at a voter change"
        case .rivalCandidates: "rival candidates"
        case .voterChange: "random voter change"
        case .voterChangeAtElection: "voter changed at an election"
        case .join: "node asks to join"
        case .leave: "member removed"
        }
    }
}
