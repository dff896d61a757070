// Two-phase locking and two-phase commit. The decision is the command's phase, which makes it a
// write-once register. Anyone may abort until it is written, and intents then end at once.
#include "protocol.h"

namespace model {

void Protocol::runTransaction(int id) {
    const Request& request = scenario.requests[id];
    const Phase phase = now.commands[id].phase;

    if (phase == Phase::idle || phase == Phase::collecting) {
        Keys remaining = 0;
        for (int key : Each(request.keys)) {
            if (!branchOf(id, key).isEvaluated) remaining |= only(key);
        }
        if (remaining) {
            runLockRound(id, firstOf(remaining));
        } else {
            step("has run", id, nobody, nobody).commands[id].phase = Phase::preparing;
        }
    } else if (phase == Phase::preparing) {
        bool isReady = true;
        for (int key : Each(request.keys)) {
            for (int node : Each(members(branchOf(id, key).stage))) prepare(id, key, node);
            isReady = isReady && isPrepared(id, key);
        }
        if (isReady) commit(id);
    } else if (phase == Phase::decided) {
        for (int key : Each(request.written & request.keys)) recover(id, key);
    }

    const bool isRefused =
        phase == Phase::proposing && !has(now.stored(firstOf(request.written)), id);
    if (phase == Phase::collecting || phase == Phase::preparing || isRefused) {
        startOver(step("aborts", id, nobody, nobody), id);
    }
}

// Stores an intent, or confirms the lock of a key that was only read. Either replaces the lock.
void Protocol::prepare(int id, int key, int node) {
    const Keys written = scenario.requests[id].written;
    const Replica& replica = now.replicas[key][node];
    const bool isWritten = has(written, key);
    if (isWritten && count(written) == 1) return;
    if (!isAlive(node) || has(branchOf(id, key).accepted, node)) return;
    const bool needsLock = !isWritten || follows(Rule::intentNeedsLock);
    if (replica.lock != id && (needsLock || !isVacant(key, node) || replica.intent != nobody)) {
        return;
    }

    State& next = step(isWritten ? "stores an intent" : "confirms its lock", id, key, node);
    next.commands[id].branches[key].accepted |= only(node);
    next.replicas[key][node].lock = nobody;
    if (isWritten) next.replicas[key][node].intent = static_cast<std::int8_t>(id);
}

bool Protocol::isPrepared(int id, int key) const {
    const Keys written = scenario.requests[id].written;
    const Branch& branch = branchOf(id, key);
    const bool hasMajority = isMajority(branch.stage, branch.accepted);
    if (!has(written, key)) {
        return (hasMajority || !follows(Rule::confirmReadKeys)) &&
               (isOnMajority(branch.stage, key, branch.seen) || !follows(Rule::repairReadKeys));
    }
    if (count(written) == 1) return now.replicas[key][branch.coordinator].lock == id;
    return hasMajority || (branch.accepted && !follows(Rule::intentsOnMajority));
}

void Protocol::commit(int id) {
    const Request& request = scenario.requests[id];
    if (count(request.written) != 1) return decide(step("commits", id, nobody, nobody), id);

    const int written = firstOf(request.written);
    State& next = step("proposes", id, written, branchOf(id, written).coordinator);
    Command& command = next.commands[id];
    command.phase = Phase::proposing;
    for (int key : Each(request.keys)) {
        Branch& branch = command.branches[key];
        if (key == written) {
            branch.targets = members(branch.stage) & ~only(branch.coordinator);
            continue;
        }
        branch.coordinator = nobody;
        branch.accepted = 0;
        for (Replica& replica : next.replicas[key]) {
            if (replica.lock == id) replica.lock = nobody;
        }
    }
}

// By the rules, recovery merges the record, which `repair` covers. This is the shortcut of dropping
// an intent because a majority has the record.
void Protocol::recover(int id, int key) {
    if (follows(Rule::intentEndsByMerging)) return;
    if (!isOnMajority(branchOf(id, key).stage, key, only(id))) return;
    for (int node = 0; node < scenario.nodeCount(); node++) {
        if (now.replicas[key][node].intent != id) continue;
        step("has its intent dropped", id, key, node).replicas[key][node].intent = nobody;
    }
}

}  // namespace model
