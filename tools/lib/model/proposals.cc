// A write of one key: lock round, evaluation, proposal, and decision or giving up.
#include "protocol.h"

namespace model {

void Protocol::runLockRound(int id, int key) {
    const std::size_t stepsBefore = steps.size();
    forEachStart(id, key, &Protocol::lock);
    const Branch& branch = branchOf(id, key);
    if (!branch.granted) return;

    const int own = branch.coordinator;
    const bool holdsOwn = now.replicas[key][own].lock == id;
    const bool hasMajority = isMajority(branch.stage, branch.granted);
    // An update without the other locks may collide as a SET may, so the `death/` cases lack it.
    const Request& request = scenario.requests[id];
    const bool isUnlocked =
        request.kind == Kind::update && !request.isForwarded && allows(Fault::lostLocks);
    const bool needsLocks = request.kind != Kind::set && !isUnlocked;
    if (holdsOwn && (hasMajority || (!needsLocks && targetsOf(branch)))) {
        State& next = step("evaluates", id, key, own);
        merge(next, key, own, branch.seen);
        Branch& after = next.commands[id].branches[key];
        after.isEvaluated = true;
        after.seen = next.replicas[key][own].copy;
        after.granted = 0;
        if (!isTransaction(id)) {
            after.targets = targetsOf(branch);
            next.commands[id].phase = Phase::proposing;
        }
    }

    // Unless locks are lost at will, a round that waits for a live replica keeps waiting.
    if (isTransaction(id)) return;
    const bool isDisplaced = has(branch.granted, own) && !holdsOwn;
    const bool hasLiveReplicaAhead = (members(branch.stage) & ~now.dead) / 2 >= branch.granted;
    const bool isStuck = steps.size() == stepsBefore && !hasLiveReplicaAhead;
    if (allows(Fault::lostLocks) || isDisplaced || isStuck || (branch.granted & now.dead)) {
        startOver(step("restarts its round", id, key, own), id);
    }
}

// A coordinator runs one round of a key at a time. Transactions are not held to that.
bool Protocol::isQueued(int id, int key, int coordinator) const {
    for (int other = 0; other < scenario.commandCount(); other++) {
        const Branch& branch = branchOf(other, key);
        if (other == id || branch.coordinator != coordinator) continue;
        if (isTransaction(id) || isTransaction(other)) continue;
        if (branch.granted || now.commands[other].phase == Phase::proposing) return true;
    }
    return false;
}

// The peers that make a majority with the branch's locks.
Nodes Protocol::targetsOf(const Branch& branch) const {
    Nodes targets = 0;
    for (int node : Each(members(branch.stage) & ~only(branch.coordinator))) {
        const bool makesMajority = isMajority(branch.stage, branch.granted | only(node));
        if (makesMajority || !follows(Rule::proposeOnlyForMajority)) targets |= only(node);
    }
    return targets;
}

void Protocol::deliverProposal(int id, int key, int node) {
    const Branch& branch = branchOf(id, key);
    const Replica& replica = now.replicas[key][node];
    if (!isAlive(node) || has(branch.accepted, node) || isFenced(id, node)) return;

    const bool holdsLock = replica.lock == id;
    const bool displaces = replica.lock != nobody && follows(Rule::resendDisplacesOwnRound) &&
                           branchOf(replica.lock, key).coordinator == node &&
                           !hasEvaluatedOwn(key, node);
    const bool endsLock = holdsLock || displaces || isVacant(key, node);
    if (!holdsLock) {
        if (isTransaction(id) && follows(Rule::oneKeyCommitNeedsLock)) return;
        if (!endsLock && follows(Rule::lockExcludesProposals)) return;
        if (replica.intent != nobody && follows(Rule::intentRefusesWrites)) return;
        if (!includes(resentContext(id, key), replica.copy) && follows(Rule::recordHasSeenCopy)) {
            return;
        }
    }

    State& next = step(holdsLock ? "is accepted under its lock" : "is accepted", id, key, node);
    merge(next, key, node, recordOf(id, key));
    if (endsLock) next.replicas[key][node].lock = nobody;
    Command& command = next.commands[id];
    if (scenario.requests[id].isForwarded && command.outcome < Outcome::rechecking) {
        command.receipt.holders |= only(node);
    }
    Branch& after = command.branches[key];
    if (command.phase == Phase::proposing) {
        connect(next, branch.coordinator, node);
        after.accepted |= only(node);
        // With its locks, this acceptance makes a majority, so any further peer does.
        after.targets = members(branch.stage) & ~only(branch.coordinator);
    } else {
        after.targets &= ~only(node);
    }
}

// A refusal may show only fresh actors. The coordinator then merges them, and adds them to the
// resend. No earlier acceptance may count with that one, since its replica would lack the actors.
Context Protocol::resentContext(int id, int key) const {
    const Branch& branch = branchOf(id, key);
    const bool mayChange = decisiveTargets(branch) == branch.targets ||
                           !follows(Rule::resendChangesOnlyIfAnyAcceptanceDecides);
    if (!mayChange || !follows(Rule::resendCarriesNotedActors)) return recordOf(id, key);
    return recordOf(id, key) | (now.replicas[key][branch.coordinator].copy & ~allWrites);
}

// The targets that make a majority with the coordinator alone.
Nodes Protocol::decisiveTargets(const Branch& branch) const {
    Nodes decisive = 0;
    for (int node : Each(branch.targets)) {
        if (isMajority(branch.stage, only(branch.coordinator) | only(node))) decisive |= only(node);
    }
    return decisive;
}

// A record is stored only after some target has accepted it, but it does not say which one.
bool Protocol::isDecidedByRepair(int id, int key) const {
    if (!follows(Rule::repairDecides)) return false;
    const Branch& branch = branchOf(id, key);
    const Nodes decisive = decisiveTargets(branch);
    if (decisive != branch.targets && follows(Rule::repairDecidesOnlyIfAnyAcceptanceWould)) {
        return false;
    }
    if (!decisive) return false;
    for (int node : Each((decisive | only(branch.coordinator)) & ~now.dead)) {
        if (has(now.replicas[key][node].copy, id)) return true;
    }
    return false;
}

void Protocol::concludeProposal(int id, int key) {
    const Branch& branch = branchOf(id, key);
    const int own = branch.coordinator;
    const bool isAccepted = isMajority(branch.stage, branch.accepted | only(own)) ||
                            (branch.accepted && !follows(Rule::decideByMajority));
    if (isAccepted || isDecidedByRepair(id, key)) {
        State& next = step(isAccepted ? "is decided" : "is decided by repair", id, key, own);
        merge(next, key, own, recordOf(id, key));
        decide(next, id);
    }

    // A refused transaction aborts instead.
    const bool awaitsDeadPeer = (branch.targets & now.dead) != 0;
    if (!has(now.stored(key), id) && !awaitsDeadPeer && !isTransaction(id)) {
        startOver(step("is refused by all", id, key, own), id);
    }

    const bool isSet = scenario.requests[id].kind == Kind::set;
    if (allows(Fault::timeouts) || (isSet && awaitsDeadPeer && !branch.accepted)) giveUp(id, key);
}

void Protocol::decide(State& next, int id) const {
    release(next, id);
    Command& command = next.commands[id];
    command.phase = Phase::decided;
    for (Branch& branch : command.branches) branch.granted = branch.accepted = 0;
    if (scenario.requests[id].isForwarded) return;

    command.outcome = Outcome::acknowledged;
    for (Branch& branch : command.branches) {
        branch.coordinator = nobody;
        branch.targets = 0;  // Repair can do whatever a late acceptance would.
        if (!isTransaction(id)) branch.stage = Stage::old;
    }
}

void Protocol::giveUp(int id, int key) {
    const Branch& branch = branchOf(id, key);
    const int own = branch.coordinator;
    const auto abandon = [&](const char* action, Context stored, Nodes targets) {
        State& next = step(action, id, key, own);
        merge(next, key, own, stored);
        if (next.replicas[key][own].lock == id) next.replicas[key][own].lock = nobody;
        next.commands[id].phase = Phase::abandoned;
        next.commands[id].branches[key].accepted = 0;
        next.commands[id].branches[key].targets = targets;
        for (int node : Each(targets)) connect(next, own, node);
    };
    // Without a receipt, the fresh actor can only cause refusals, which no invariant depends on.
    const bool notesActor =
        follows(Rule::droppingNotesActor) &&
        (scenario.requests[id].isForwarded || scenario.extra == Extra::definiteReply);

    // It may not have heard of an acceptance, nor have reconnected to a restarted peer.
    Nodes restarted = 0;
    for (const Command& other : now.commands) restarted |= other.receipt.restarted & ~now.dead;
    for (Nodes targets : {branch.targets, static_cast<Nodes>(branch.targets & ~restarted)}) {
        if (has(now.stored(key), id)) abandon("gives up and stores", recordOf(id, key), targets);
        if (!has(now.replicas[key][own].copy, id)) {
            abandon("gives up and drops", notesActor ? actorNotedFor(id) : 0, targets);
        }
        if (!(branch.targets & restarted)) break;
    }
}

}  // namespace model
