// How the origin of a forwarded write learns its outcome when the coordinator goes silent. An
// answer that makes the outcome unknown promises nothing, so it is a step that is not enabled.
#include "protocol.h"

namespace model {
namespace {

void acknowledge(Command& command, int key) {
    command.outcome = Outcome::acknowledged;
    command.receipt = Receipt{};
    if (command.phase == Phase::decided) command.branches[key].targets = 0;
}

}  // namespace

void Protocol::runOrigin(int id, int key) {
    const Command& command = now.commands[id];
    const int coordinator = command.branches[key].coordinator;
    if (command.outcome == Outcome::inquiring) return inquire(id, key);
    if (command.outcome == Outcome::rechecking) return recheck(id, key);
    if (command.outcome != Outcome::waiting) return;

    const bool hasCrashed = has(command.receipt.restarted, coordinator);
    if (command.phase == Phase::decided && !hasCrashed) {
        acknowledge(step("replies", id, key, coordinator).commands[id], key);
    }
    if (allows(Fault::timeouts) || hasCrashed) inquire(id, key);
}

void Protocol::inquire(int id, int key) {
    const Branch& branch = branchOf(id, key);
    const Receipt& receipt = now.commands[id].receipt;
    const Nodes others = members(branch.stage) & ~only(branch.coordinator);

    for (int node : Each(others & ~receipt.answered & ~now.dead)) {
        if (answersUnknown(id, key, node)) continue;
        const bool hasAccepted = has(receipt.holders, node);
        State& next = step(hasAccepted ? "is reported accepted" : "is fenced", id, key, node);
        next.commands[id].outcome = Outcome::inquiring;
        Receipt& after = next.commands[id].receipt;
        after.answered |= only(node);
        (hasAccepted ? after.answeredAccepted : after.fenced) |= only(node);
    }

    const Nodes accepted = receipt.answeredAccepted;
    const bool isFencedOff =
        follows(Rule::retryNeedsEveryFence) ? receipt.answered == others : receipt.answered != 0;
    if (!accepted && isFencedOff) {
        step("is forwarded again", id, key, nobody).commands[id].outcome = Outcome::notRun;
    } else if (isMajority(branch.stage, accepted)) {
        acknowledge(step("replies from its receipts", id, key, nobody).commands[id], key);
    } else if (isMajority(branch.stage, accepted | only(branch.coordinator)) &&
               isOnMajority(branch.stage, key, only(id))) {
        Command& after = step("has been read by a quorum", id, key, nobody).commands[id];
        after.outcome = Outcome::rechecking;
        after.receipt.holders = after.receipt.answered = after.receipt.answeredAccepted = 0;
    }
}

// The second inquiry. The majority counts on the coordinator, which may have dropped the record and
// then helped to acknowledge a write that has not seen it. Each other replica rules that out, for
// the past and for the future.
void Protocol::recheck(int id, int key) {
    const Branch& branch = branchOf(id, key);
    const Nodes owing =
        members(branch.stage) & ~only(branch.coordinator) & ~now.commands[id].receipt.answered;
    if (!owing) acknowledge(step("replies after the recheck", id, key, nobody).commands[id], key);

    for (int node : Each(owing & ~now.dead)) {
        const Replica& replica = now.replicas[key][node];
        if (answersUnknown(id, key, node) || isContestPossible(id, key, node)) continue;
        if (!has(replica.copy, id) && follows(Rule::recheckNeedsRecord)) continue;
        // It waits as a request for the lock would.
        const bool awaitsLock = follows(hasEvaluatedOwn(key, node) ? Rule::recheckAwaitsOwnProposal
                                                                   : Rule::recheckAwaitsLock);
        if (awaitsLock && !isVacant(key, node)) continue;
        if (replica.intent != nobody && follows(Rule::recheckAwaitsIntent)) continue;

        State& next = step("is rechecked", id, key, node);
        next.commands[id].receipt.answered |= only(node);
        if (awaitsLock) next.replicas[key][node].lock = nobody;
    }
}

// When the old stage has ended, every replica knows of a later one.
bool Protocol::answersUnknown(int id, int key, int node) const {
    const bool hasRestarted = has(now.commands[id].receipt.restarted, node);
    const bool isLater = branchOf(id, key).stage == Stage::old && now.hasOldStageEnded;
    return (hasRestarted && follows(Rule::restartAnswersUnknown)) ||
           (isLater && follows(Rule::laterStageAnswersUnknown));
}

bool Protocol::isContestPossible(int id, int key, int node) const {
    const Branch& branch = branchOf(id, key);
    const Receipt& receipt = now.commands[id].receipt;
    if (has(receipt.reconnected, node) && follows(Rule::recheckSeesRestart)) return true;
    const Context unseen = now.replicas[key][node].copy & ~branch.seen;
    for (int dropped : Each(unseen >> commandsMax)) {
        if (branchOf(dropped, key).coordinator == branch.coordinator) return true;
    }
    return false;
}

bool Protocol::isFenced(int id, int node) const {
    const Receipt& receipt = now.commands[id].receipt;
    return (has(receipt.fenced, node) && follows(Rule::inquiryFences)) ||
           (has(receipt.restarted, node) && follows(Rule::restartRefusesEarlierRequests));
}

// Two nodes exchange a message, so each knows whether the other has restarted.
void Protocol::connect(State& next, int one, int other) const {
    for (int id = 0; id < scenario.commandCount(); id++) {
        Receipt& receipt = next.commands[id].receipt;
        if (!receipt.restarted || one == other || !isAlive(one) || !isAlive(other)) continue;
        const int coordinator = branchOf(id, firstOf(scenario.requests[id].keys)).coordinator;
        if (!has(receipt.restarted, coordinator)) continue;
        if (one == coordinator) receipt.reconnected |= only(other);
        if (other == coordinator) receipt.reconnected |= only(one);
    }
}

}  // namespace model
