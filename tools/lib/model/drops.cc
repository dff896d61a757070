// A replica that finds no decision drops its intent, although the write may be committed.
//
// It then refuses what began before the drop, which may have met another replica before the write
// did. The server refuses more than that, since it cannot always tell when a request began.
#include "protocol.h"

namespace model {

void Protocol::rememberDrop(State& state, int key, int node) const {
    if (!follows(Rule::dropRefusesEarlierRounds)) return;
    state.keys[key].replicas[node].remembersDrop = scenario.has(dropSettlements);
    const auto refuse = [&](Proposal& proposal) {
        if (proposal.key != key || !proposal.isDirect || !follows(Rule::dropRefusesDirect)) return;
        proposal.refusing |= only(node);
    };
    for (int index = 0; index < int(roles.size()); index++) {
        Task& task = state.tasks[index];
        refuse(task.round.proposal);
        if (task.key != key) continue;
        if (isSettler(index) && !follows(Rule::settlementFollowsDrop)) continue;
        const bool isBranch =
            task.phase == Phase::holding && isDirect(index) && follows(Rule::dropRefusesBranches);
        if (isBranch || task.phase == Phase::reading || task.phase == Phase::locking) {
            task.round.refusing |= only(node);
        }
    }
    for (Proposal& stray : state.strays) refuse(stray);
}

// The replica's own settlement is chosen. It began after the drop, or the replica would refuse it.
void Protocol::forgetDrop(State& state, int key, int node) const {
    if (!std::exchange(state.keys[key].replicas[node].remembersDrop, false)) return;
    for (Task& task : state.tasks) {
        if (task.key != key) continue;
        task.round.refusing &= ~only(node);
        task.round.proposal.refusing &= ~only(node);
    }
    for (Proposal& stray : state.strays) {
        if (stray.key == key) stray.refusing &= ~only(node);
    }
}

// A restart forgets the drops. But requests to the node are lost with its connections, and no round
// from before a new connection uses that. A direct branch that has sent nothing yet is no round.
void Protocol::loseDrops(State& state, int node) const {
    for (Key& key : state.keys) key.replicas[node].remembersDrop = false;
    for (Task& task : state.tasks) {
        const bool hasSent = task.phase != Phase::holding || task.round.accepted;
        if (!hasSent || !follows(Rule::reconnectRestartsRounds)) task.round.refusing &= ~only(node);
    }
}

void Protocol::continueDrop(int key, int node) {
    const Replica& replica = now.keys[key].replicas[node];
    if (replica.remembersDrop && !follows(Rule::dropLastsUntilSettled)) {
        forgetDrop(step("forgets the drop", -1, node), key, node);
    }
    const int settler = roles.size() - 1;
    const bool isEarly = replica.prepared && !follows(Rule::settlementFollowsDrop);
    if (!(replica.remembersDrop || isEarly) || now.tasks[settler].phase != Phase::ended) return;
    Task& task = step("begins", settler, node).tasks[settler];
    task.phase = Phase::ready;
    task.node = node;
    task.key = key;
}

}  // namespace model
