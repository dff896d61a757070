// Majorities, and a move from {A, B, C} to {A, B, D}.
//
// A stage begins once all nodes know the previous one. So each node is in one of the last two, and
// the model lets every node use and accept both.
#include "protocol.h"

namespace model {
namespace {

constexpr Set oldPrimaries = only(A) | only(B) | only(C);
constexpr Set newPrimaries = only(A) | only(B) | only(D);

bool isMajorityOf(Set primaries, Set nodes) {
    return 2 * __builtin_popcount(nodes & primaries) > __builtin_popcount(primaries);
}

}  // namespace

Set Protocol::holders(int stage) const {
    if (!scenario.has(move)) return only(nodeCount) - 1;
    return (stage == moved ? 0 : oldPrimaries) | (stage == seeding ? 0 : newPrimaries);
}

bool Protocol::isReadMajority(Set nodes, int stage) const {
    if (!scenario.has(move)) return isMajorityOf(holders(stage), nodes);
    return isMajorityOf(stage < serving ? oldPrimaries : newPrimaries, nodes);
}

bool Protocol::isMajority(Set nodes, int stage) const {
    if (stage == seeding || stage == moved || !follows(Rule::jointMajorities)) {
        return isReadMajority(nodes, stage);
    }
    return isMajorityOf(oldPrimaries, nodes) && isMajorityOf(newPrimaries, nodes);
}

int Protocol::oldestStage(const State& state) const {
    return state.stage == seeding || state.isPurging ? state.stage : state.stage - 1;
}

void Protocol::advanceMove() {
    if (now.stage == moved) return;
    for (int task = 0; task < int(roles.size()); task++) {
        if (now.tasks[task].isInRound() && now.tasks[task].round.stage < now.stage) return;
    }
    for (const Key& key : now.keys) {
        for (const Replica& replica : key.replicas) {
            const bool isEarlier = replica.hasIntent() && replica.intentStage < now.stage;
            if (isEarlier && follows(Rule::stageAwaitsIntents)) return;
        }
    }
    State& next = step("the move's next stage begins", -1, -1);
    if (++next.stage != serving || !follows(Rule::newcomerIsCompared)) return;
    for (int key = 0; key < keyCount; key++) {
        for (int node : {A, B, C}) merge(next, key, D, now.keys[key].replicas[node].copy);
    }
}

}  // namespace model
