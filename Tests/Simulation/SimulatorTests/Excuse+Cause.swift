import MartletMembership
import MartletPlacement

@testable import MartletSimulator

extension Excuse {
    /// Whether a run has had what the excuse needs, by its plan and the faults that it has made.
    func hasCause(in plan: Plan, _ made: Tally) -> Bool {
        func had(_ faults: Fault...) -> Bool { faults.contains { made[$0.name] > 0 } }
        let options = plan.options
        let hasRegions = plan.regions != nil
        let restores =
            had(.diskPutBack, .copiedDisks) || plan.startsUnverified || plan.crashSteps > 0
        let flushes = had(.flush) || plan.reshapesWhenEmpty
        let disturbs =
            made.total > 0 || hasRegions || restores || flushes || plan.pipelines != nil
            || !options.profile.keepsOrder || plan.workloads?.changesModes == true
        let losesDisks =
            restores || had(.corruption) || made[Reshaping.Wish.lose.rawValue] > 0 || hasRegions
        let losesCopies =
            losesDisks || options.hintBytesMax < 1 << 20 || options.hintAgeMsMax < 60_000
            || had(
                .powerLoss, .powerLossInPass, .blackout, .blackoutAfterRead, .longAbsence,
                .diskError)
        return switch self {
        case .availableMode:
            options.mode == .available || plan.workloads?.modes.contains(.available) == true
        case .sloppyQuorum, .tornByFaults, .subscriberUnreachable,
            .hintNotStored, .pagedValue, .nodeStalled, .unverifiedReplica:
            disturbs
        case .unknownOutcome, .journalIncomplete: disturbs || plan.steps > 0
        case .flushed, .repeatedAfterFlush: flushes
        case .copiesLost, .copyLost: losesCopies
        case .logMajorityLost, .hintTargetLost: losesDisks
        case .onlyReplicaRestored, .restoredWrite: restores
        case .corruptCopy, .corruptCount, .staleTree: had(.corruption)

        case .bulk: options.bounds.bulkKeys != nil
        case .contextPruned, .dotPruned:
            options.contextActorsMax < ClusterOptions().contextActorsMax
        case .tokenTruncated: options.bounds.tokenExceptions != nil
        case .replicationFactorChanged, .failedWriteDuringMove, .partitionMoved, .partitionReceived,
            .replicaAdded:
            plan.changesTopology
        case .otherRegion, .homeChanged: hasRegions
        case .regionLost: plan.regions?.fate == .lost
        case .notRepaired: !options.comparesTrees
        case .wrongClocks:
            had(.clockSkew, .clockJump, .clockLost, .flushAtReturn)
                || plan.workloads?.isRoomy == true
        case .futureTimestamp: flushes || had(.clockSkew, .clockJump, .clockLost, .flushAtReturn)
        case .frameDuplicated: had(.duplication)
        case .cachePinned: had(.hungDisk) || options.cacheBytesMax < 1 << 16
        case .possiblyRemoved, .typeOrTTLConflict: plan.hasCollections
        case .siblingRevealed: plan.pipelines != nil
        case .stagedWrite: plan.workloads != nil || hasRegions
        case .searchTooLong: plan.workloads != nil || hasRegions || plan.hasCollections
        // The commands themselves cause these.
        case .nearDeadline, .weakQuorum, .minorityRead, .ambiguousWrite, .removedWithoutWrite,
            .tooManyWrites, .notModeled, .orderUndecided, .presenceUnknown:
            !plan.isRaftOnly
        }
    }
}
