// Two-phase commit over locking rounds. The decision is an ordered key itself, and so is modelled
// as a register that is written once. The driver replies as it commits, before any replica merges.
#include <utility>

#include "protocol.h"

namespace model {

// The first of its tasks, and the end of them.
std::pair<int, int> Protocol::branchesOf(int command) const {
    int start = 0;
    while (roles[start].command != command) start++;
    return {start, start + scenario.commands[command].coordinators.size()};
}

bool Protocol::writes(int branch) const { return now.tasks[branch].round.shown.context != 0; }

// In a direct attempt that writes, a key that was only read gets an empty intent.
bool Protocol::getsIntent(int branch) const {
    if (writes(branch)) return true;
    if (!commandOf(branch).directKeys || onlyChecks(roles[branch].command)) return false;
    return follows(isDirect(branch) ? Rule::directReadsGetIntents : Rule::lockedReadsGetIntents);
}

// The branch has its locks, and no intent is open.
void Protocol::beginBranch(State& state, int branch, Record record) const {
    Task& self = state.tasks[branch];
    const bool isWritten = apply(branch, record);
    if (follows(Rule::commitHasVersion)) record.version = self.round.ballot;
    const Round locked = std::exchange(self.round, Round{});
    self.round.stage = locked.stage;
    self.round.answered = locked.answered;
    if (isWritten) self.round.shown = record;
    self.phase = Phase::holding;
}

void Protocol::continueTransaction(int command) {
    const auto [start, end] = branchesOf(command);
    const auto all = [start = start, end = end](auto holds) {
        for (int branch = start; branch < end; branch++) {
            if (!holds(branch)) return false;
        }
        return true;
    };
    const auto isHolding = [&](int branch) { return now.tasks[branch].phase == Phase::holding; };
    const auto isPrepared = [&](int branch) {
        const Round& round = now.tasks[branch].round;
        if (!writes(branch) && !follows(Rule::readLocksAreConfirmed)) return true;
        return isMajority(round.accepted, round.stage);
    };
    const auto isStored = [&](int branch) {
        Set stored = 0;
        for (int node = 0; node < nodeCount; node++) {
            const Record& copy = replicaOf(branch, node).copy;
            if (copy.covers(now.tasks[branch].round.shown)) stored |= only(node);
        }
        return isMajority(stored, now.stage) || !follows(Rule::decisionOutlivesWrites);
    };

    const Decision decision = now.decisions[command];
    const bool mayCommit =
        decision == Decision::none || (decision == Decision::abort && !follows(Rule::abortWins));
    if (mayCommit && all(isHolding) && all(isPrepared)) {
        State& next = step("commits", start, -1);
        next.history[command].status = Observation::answered;
        for (int branch = start; branch < end; branch++) {
            next.history[command].replies[branch - start] = now.tasks[branch].reply.elements;
            if (onlyChecks(command)) endRound(next, branch, Phase::ended);
        }
        if (!onlyChecks(command)) next.decisions[command] = Decision::commit;
    }
    const bool mayPrepare =
        all(isHolding) || (onlyChecks(command) && !follows(Rule::checksFollowAllBegins));
    if (decision == Decision::none && mayPrepare && !hasOutlivedKey(command)) {
        for (int branch = start; branch < end; branch++) {
            if (isHolding(branch)) prepare(branch);
        }
    }
    if (decision == Decision::none && all(isHolding) && !onlyChecks(command)) {
        // By the driver, or by a replica that recovers its intent.
        State& next = step("aborts", start, -1);
        next.decisions[command] = Decision::abort;
        next.history[command].status = Observation::failed;
    }
    if (decision == Decision::commit && scenario.has(decisionRemoval) && all(isStored)) {
        step("removes its decision", start, -1).decisions[command] = Decision::removed;
    }
    if (decision == Decision::none) return;
    for (int branch = start; branch < end; branch++) {
        if (isHolding(branch)) finish(branch, decision);
    }
}

// A replica stores the branch's intent, or confirms its lock. The coordinator is first.
void Protocol::prepare(int branch) {
    if (isDirect(branch)) return getsIntent(branch) ? prepareDirectly(branch) : checkBase(branch);
    const Task& self = now.tasks[branch];
    for (int node = 0; node < nodeCount; node++) {
        if (!contains(self.round.answered & ~self.round.accepted, node)) continue;
        if (node != self.node && !self.round.accepted) continue;
        const bool hasLock = contains(replicaOf(branch, node).lock, branch);
        if (!hasLock && follows(Rule::prepareNeedsLock)) continue;
        State& next = step(getsIntent(branch) ? "is prepared" : "confirms its lock", branch, node);
        next.tasks[branch].round.accepted |= only(node);
        Replica& replica = next.keys[self.key].replicas[node];
        replica.lock = 0;  // Its intent blocks the key from now on.
        if (getsIntent(branch)) replica.prepared |= only(branch);
    }
}

// The decision reaches each replica at its own time, from the driver or by a recovery.
void Protocol::finish(int branch, Decision decision) {
    const Task& self = now.tasks[branch];
    bool hasIntents = false;
    for (int node = 0; node < nodeCount; node++) {
        const Replica& replica = replicaOf(branch, node);
        if (!contains(replica.prepared, branch)) continue;
        hasIntents = true;
        const bool isCommit = decision == Decision::commit && writes(branch);
        State& next = step(isCommit ? "merges its intent" : "drops its intent", branch, node);
        next.keys[self.key].replicas[node].prepared &= ~only(branch);
        if (isCommit) {
            merge(next, self.key, node, self.round.shown);
        } else if (decision == Decision::removed && writes(branch)) {
            rememberDrop(next, self.key, node);
        }
    }
    // The record stays until the decision's removal has been judged.
    const bool isNeeded = decision == Decision::commit && scenario.has(decisionRemoval);
    const bool mayStillCommit = decision == Decision::abort && !follows(Rule::abortWins);
    if (hasIntents || isNeeded || mayStillCommit) return;
    endRound(step("ends", branch, -1), branch, Phase::ended);
}

}  // namespace model
