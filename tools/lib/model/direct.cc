// Branches that begin at their coordinator without a round, and ask the other replicas only to
// commit. No step needs a key to be unlocked: a replica may end a lock at any time.
#include "protocol.h"

namespace model {

bool Protocol::isDirect(int task) const {
    return !isSettler(task) && contains(commandOf(task).directKeys, first.tasks[task].key);
}

// Whether it is a direct attempt that writes nothing, and so has no intents and no decision.
bool Protocol::onlyChecks(int command) const {
    if (!scenario.commands[command].directKeys || scenario.commands[command].keys) return false;
    const auto [start, end] = branchesOf(command);
    for (int branch = start; branch < end; branch++) {
        if (writes(branch)) return false;
    }
    return true;
}

void Protocol::beginDirectly(int task, int stage) {
    const Task& self = now.tasks[task];
    const Replica& own = replicaOf(task, self.node);
    if (isBlocked(self.key, self.node)) return;
    if (own.hasIntent() && follows(Rule::beginNeedsNoIntent)) return;
    for (Ballot ballot : ballotsAbove(own.highest(), self.key)) {
        State& next = step("begins without a round", task, self.node);
        Replica& replica = next.keys[self.key].replicas[self.node];
        replica.promise = ballot;
        replica.lock = only(task);
        Round& round = beginRound(next, task, Phase::locking, stage);
        round.ballot = ballot;
        round.answered = only(self.node);
        next.tasks[task].reply = {Reply::value, shownValue(own.copy, self.node)};
        beginBranch(next, task, own.copy);
        round.ballot = ballot;
        round.intent = own.copy;
    }
}

// What the coordinator tests as it sends its requests. Its lock does not keep repair out.
bool Protocol::keepsBase(int branch) const {
    const Task& self = now.tasks[branch];
    const Replica& own = replicaOf(branch, self.node);
    if (!contains(own.lock, branch) && follows(Rule::prepareNeedsLock)) return false;
    return own.copy.equals(self.round.intent) || !follows(Rule::coordinatorComparesBase);
}

// Whether the branch's request can reach the replica. The coordinator is first.
bool Protocol::mayAsk(int branch, int node) const {
    const Task& self = now.tasks[branch];
    const Round& round = self.round;
    if (!round.accepted) return node == self.node && keepsBase(branch);
    return contains(holders(round.stage) & ~round.accepted & ~round.refusing, node);
}

void Protocol::prepareDirectly(int branch) {
    const Task& self = now.tasks[branch];
    const Round& round = self.round;
    for (int node = 0; node < nodeCount; node++) {
        if (!mayAsk(branch, node)) continue;
        const Replica& found = replicaOf(branch, node);
        if (node != self.node) {
            if (found.prepared) continue;
            if (found.hasIntent() && follows(Rule::prepareNeedsNoIntent)) continue;
            if (isProposing(self.key, node) && follows(Rule::prepareNeedsNoProposal)) continue;
            if (!found.copy.equals(round.intent) && follows(Rule::peerComparesBase)) continue;
            if (round.ballot <= found.highest() && follows(Rule::prepareIsPromise)) continue;
        }
        State& next = step("is prepared directly", branch, node);
        next.tasks[branch].round.accepted |= only(node);
        Replica& replica = next.keys[self.key].replicas[node];
        if (follows(Rule::prepareIsPromise)) {
            replica.promise = std::max(replica.promise, round.ballot);
        }
        replica.lock = 0;  // Its intent blocks the key from now on.
        replica.prepared |= only(branch);
    }
}

// A read of a majority that only asks whether each copy equals the base.
void Protocol::checkBase(int branch) {
    const Task& self = now.tasks[branch];
    if (isMajority(self.round.accepted, self.round.stage)) return;
    for (int node = 0; node < nodeCount; node++) {
        if (!mayAsk(branch, node)) continue;
        const Replica& found = replicaOf(branch, node);
        if (node != self.node) {
            if (refusesReads(found) || awaitsIntent(branch, node)) continue;
            if (!found.copy.equals(self.round.intent) && follows(Rule::peerComparesBase)) continue;
        }
        State& next = step("checks its base", branch, node);
        endWriteLock(next, self.key, node);
        next.keys[self.key].replicas[node].lock &= ~only(branch);
        Round& round = next.tasks[branch].round;
        round.accepted |= only(node);
        if (!round.awaited || contains(round.awaited, node)) round.awaited = round.ballot = 0;
    }
}

// An attempt on one key is a direct proposal, with the ballot and the base of its begin.
void Protocol::commitAlone(int task) {
    if (!runs(task, Operation::update) || !keepsBase(task)) return;
    const Task& self = now.tasks[task];
    State& next = step("proposes directly", task, self.node);
    next.keys[self.key].replicas[self.node].lock &= ~only(task);
    propose(next, task, Purpose::command, self.round.shown);
    next.tasks[task].round.proposal.base = self.round.intent.version;
}

}  // namespace model
