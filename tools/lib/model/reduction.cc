// Maps a state to a simpler one that can show every violation that it could.
//
// A round or transaction that fails without storing anything has only made others wait. So in a
// search for violated invariants it becomes a command that has not begun, and may begin again.
#include "protocol.h"

namespace model {

void Protocol::reduce(State& state) const {
    for (int id = 0; id < scenario.commandCount(); id++) {
        const Request& request = scenario.requests[id];
        Command& command = state.commands[id];
        if (command.phase == Phase::idle) continue;
        if (request.isForwarded) reduceReceipt(state, id);
        if (command.phase == Phase::abandoned) reduceAbandoned(state, id);
        if (allows(Fault::lostLocks) && isDoomed(state, id)) startOver(state, id);

        for (int key : Each(request.keys)) {
            Branch& branch = command.branches[key];
            if (branch.isEvaluated) {
                // Having seen a write already orders the command after it.
                command.predecessors &= ~branch.seen;
            } else if (branch.coordinator != nobody) {
                branch.seen &= ~state.replicas[key][branch.coordinator].copy;
            }
        }
    }
}

// Ends a round or transaction that has stored nothing but intents. Ending those later could only
// make replicas refuse.
void Protocol::startOver(State& state, int id) const {
    release(state, id);
    for (auto& replicas : state.replicas) {
        for (Replica& replica : replicas) {
            if (replica.intent == id) replica.intent = nobody;
        }
    }
    const Request& request = scenario.requests[id];
    Command& command = state.commands[id];
    if (request.isForwarded || scenario.extra == Extra::definiteReply) {
        Branch& branch = command.branches[firstOf(request.keys)];
        branch = Branch{branch.coordinator, branch.stage};
        command.phase = Phase::collecting;
    } else {
        command = Command{};
    }
}

// Whether the command has lost locks that it needs before it can store anything.
bool Protocol::isDoomed(const State& state, int id) const {
    const Request& request = scenario.requests[id];
    const Command& command = state.commands[id];
    if (command.phase != Phase::collecting && command.phase != Phase::preparing) return false;
    for (int key : Each(request.keys)) {
        const Branch& branch = command.branches[key];
        if (branch.coordinator == nobody) continue;
        Nodes held = branch.accepted;
        for (int node : Each(members(branch.stage))) {
            if (state.replicas[key][node].lock == id) held |= only(node);
        }
        if (!branch.isEvaluated) {
            if (has(branch.granted & ~held, branch.coordinator)) return true;
        } else if (!isMajority(branch.stage, held) && needsMajorityOfLocks(id, key)) {
            return true;
        }
    }
    return false;
}

bool Protocol::needsMajorityOfLocks(int id, int key) const {
    const Keys written = scenario.requests[id].written;
    if (!has(written, key)) return follows(Rule::confirmReadKeys);
    if (count(written) == 1) return follows(Rule::oneKeyCommitNeedsLock);
    return follows(Rule::intentNeedsLock) && follows(Rule::intentsOnMajority);
}

// The proposal of an abandoned command matters only until it is stored, since repair can then do
// whatever an acceptance would. Not so while an origin may still ask for receipts.
void Protocol::reduceAbandoned(State& state, int id) const {
    const Request& request = scenario.requests[id];
    Command& command = state.commands[id];
    const int key = firstOf(request.written);
    Branch& branch = command.branches[key];
    const Context stored = state.stored(key);

    if (follows(Rule::recordHasSeenCopy)) {
        for (int node : Each(branch.targets)) {
            const Replica& replica = state.replicas[key][node];
            const bool mayAccept =
                replica.lock == id || includes(branch.seen | only(id), replica.copy & allWrites);
            if (!mayAccept) branch.targets &= ~only(node);
        }
    }
    const bool awaitsReceipts = request.isForwarded && command.outcome < Outcome::rechecking;
    if (has(stored, id) && !awaitsReceipts) branch.targets = 0;
    if (branch.targets) return;

    release(state, id);
    if (!has(stored, id)) branch.seen = command.predecessors = 0;
    if (request.isForwarded || (stored & actorNotedFor(id))) return;
    branch.coordinator = nobody;
    branch.stage = Stage::old;
    if (!has(stored, id) && scenario.extra != Extra::definiteReply) command = Command{};
}

// Once no answers can give the origin a definite outcome, the receipts are of no use.
void Protocol::reduceReceipt(State& state, int id) const {
    Command& command = state.commands[id];
    Receipt& receipt = command.receipt;
    if (command.outcome == Outcome::notRun || command.outcome == Outcome::acknowledged) return;
    const Branch& branch = command.branches[firstOf(scenario.requests[id].keys)];
    const Nodes others = members(branch.stage) & ~only(branch.coordinator);

    Nodes unsure = follows(Rule::restartAnswersUnknown) ? receipt.restarted & others : 0;
    if (command.outcome == Outcome::rechecking && follows(Rule::recheckSeesRestart)) {
        unsure |= receipt.reconnected;
    }
    unsure &= ~receipt.answered;
    const bool needsAll = command.outcome == Outcome::rechecking ||
                          (follows(Rule::retryNeedsEveryFence) &&
                           !isMajority(branch.stage, others & ~unsure));
    const bool mayHearCoordinator =
        command.outcome == Outcome::waiting && command.phase != Phase::abandoned;
    if (unsure && needsAll && !mayHearCoordinator) command.outcome = Outcome::unknown;
    if (command.outcome == Outcome::unknown) receipt = Receipt{};
    receipt.holders &= ~receipt.answered;

    // After an acceptance is reported, fences can only make replicas refuse.
    if (receipt.answeredAccepted && scenario.extra != Extra::definiteReply) {
        receipt.fenced = 0;
        receipt.answered = receipt.answeredAccepted;
    }
}

}  // namespace model
