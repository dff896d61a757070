// Proposals that their coordinator has stopped waiting for.
#include <cstdlib>

#include "protocol.h"

namespace model {

void Protocol::leaveStray(State& state, const Proposal& proposal) const {
    for (Proposal& stray : state.strays) {
        if (stray.targets) continue;
        stray = proposal;
        return;
    }
    std::abort();  // Each fault leaves at most one, or one for each key if it is a restart.
}

// The proposal times out. Acceptances that have not arrived are lost.
void Protocol::abandon(int task) {
    if (now.faults == scenario.faults) return;
    const Task& self = now.tasks[task];
    State& next = step("times out", task, self.node);
    next.faults++;
    leaveStray(next, self.round.proposal);
    // The client's node repeats a retry, whose receipt will tell.
    bool isDoubt = self.round.purpose == Purpose::command && !isRetry(task);
    if (!follows(Rule::doubtsAreSettled)) isDoubt = false;
    if (!follows(Rule::duplicatesAreDropped) && !self.round.accepted) {
        steps.back().action = "is refused by all, and duplicated";
        isDoubt = false;
    }
    next.tasks[task].isInDoubt |= isDoubt;
    endRound(next, task, isDoubt && scenario.has(shortDeadlines) ? Phase::ended : Phase::ready);
}

// A settlement is chosen. The dot tells whether the doubted proposal is part of the key.
void Protocol::resolveDoubt(State& state, int task, const Record& settled) const {
    if (isSettler(task) || contains(settled.context, task)) {
        return answer(state, task, state.tasks[task].reply);
    }
    state.tasks[task].isInDoubt = false;
    endRound(state, task, Phase::ready);
}

// A stray can arrive any number of times.
void Protocol::deliverStrays() {
    for (const Proposal& stray : now.strays) {
        for (int node = 0; node < nodeCount; node++) {
            accept(stray, "an abandoned proposal is accepted", -1, node);
        }
    }
}

}  // namespace model
