// A move that replaces replica C by D. The search starts when the joint stage has been announced.
// Each round picks any stage that its coordinator may believe in, and keeps it.
#include "protocol.h"

namespace model {

bool Protocol::mayStartIn(Stage stage) const {
    if (stage == Stage::old) return !now.hasOldStageEnded;
    if (scenario.cluster != Cluster::moving) return false;
    if (stage == Stage::joint) return true;
    if (!follows(Rule::jointStage)) return true;
    return now.hasOldStageEnded && (now.hasStreamed || !follows(Rule::streamToNewReplica));
}

bool Protocol::holdsBackMove(int id, int key) const {
    const Branch& branch = branchOf(id, key);
    if (branch.stage != Stage::old) return false;
    switch (now.commands[id].phase) {
    case Phase::collecting:
        if (!branch.granted && !branch.isEvaluated) return false;
        if (scenario.requests[id].kind == Kind::get) return follows(Rule::moveWaitsForReads);
        return follows(Rule::moveWaitsForLockRounds);
    case Phase::preparing:
        return true;
    case Phase::proposing:
        return follows(Rule::moveWaitsForProposals);
    default:
        for (const Replica& replica : now.replicas[key]) {
            if (replica.intent == id) return follows(Rule::moveWaitsForIntents);
        }
        return false;
    }
}

void Protocol::runMove() {
    constexpr int leaving = 2;
    constexpr int joining = 3;

    bool mayEnd = !now.hasOldStageEnded;
    for (int id = 0; id < scenario.commandCount(); id++) {
        for (int key : Each(scenario.requests[id].keys)) mayEnd = mayEnd && !holdsBackMove(id, key);
    }
    if (mayEnd) step("the old stage ends", nobody, nobody, nobody).hasOldStageEnded = true;

    if (now.hasStreamed || (!now.hasOldStageEnded && follows(Rule::streamAfterOldStage))) return;
    // D streams from any majority of the old replicas. Repair covers streaming from all three.
    for (int skipped = 0; skipped <= leaving; skipped++) {
        State& next = step("streaming ends", nobody, nobody, joining);
        next.hasStreamed = true;
        for (int key = 0; key < keysMax; key++) {
            for (int source : Each(members(Stage::old) & ~only(skipped))) {
                merge(next, key, joining, now.replicas[key][source].copy);
            }
        }
    }
}

}  // namespace model
