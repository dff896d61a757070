// The expiry time of x. Replicas accept and merge without a clock. Only a coordinator reads one,
// and no reply shows the key as expired until its deletion is chosen.
#include "protocol.h"

namespace model {

bool Protocol::hasExpired(const Record& record, int node) const {
    return contains(record.live, expiryDot) && contains(now.pastExpiry, node);
}

Value Protocol::shownValue(const Record& record, int node) const {
    return hasExpired(record, node) ? 0 : valueOf(record);
}

// Whether x has expired since the transaction read it. The driver tests that once all branches are
// prepared, so an attempt that passes has had no replica prepare later.
bool Protocol::hasOutlivedKey(int command) const {
    const Task& branch = now.tasks[branchesOf(command).first];
    return contains(now.pastExpiry, branch.node) && follows(Rule::preparesPrecedeExpiry) &&
           contains(branch.reply.elements, expiryCommand);
}

// The expiry must take effect between the moments at which the first and the last clock reach it.
void Protocol::passTime() {
    const Set all = only(nodeCount) - 1;
    for (int node = 0; node < (scenario.has(clockSkew) ? nodeCount : 1); node++) {
        if (contains(now.pastExpiry, node)) continue;
        State& next = step("the expiry time passes", -1, scenario.has(clockSkew) ? node : -1);
        next.pastExpiry |= scenario.has(clockSkew) ? only(node) : all;
        send(next, expiryCommand);
        if (next.pastExpiry == all) next.history[expiryCommand].status = Observation::answered;
        if (scenario.has(refusalByClock)) refuseByClock(next);
    }
}

// The most that refusals by the replicas' clocks could achieve. They cannot refuse later adoptions,
// since an intent may have been chosen in time.
void Protocol::refuseByClock(State& state) const {
    std::fill_n(state.strays, straysMax, Proposal{});
    for (int index = 0; index < int(roles.size()); index++) {
        Task& task = state.tasks[index];
        if (task.phase != Phase::reading && task.phase != Phase::proposing) continue;
        task.isInDoubt |= task.phase == Phase::proposing && task.round.purpose == Purpose::command;
        endRound(state, index, Phase::ready);
    }
}

}  // namespace model
