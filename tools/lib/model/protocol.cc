// What all commands share: majorities, locks, reads, repair and crashes.
#include "protocol.h"

namespace model {

const std::vector<Step>& Protocol::stepsFrom(const State& state) {
    now = state;
    steps.clear();
    for (int id = 0; id < scenario.commandCount(); id++) {
        const Request& request = scenario.requests[id];
        const Phase phase = now.commands[id].phase;
        if (request.followsPrevious && now.commands[id - 1].outcome != Outcome::acknowledged) {
            continue;
        }
        if (request.kind == Kind::transaction) {
            runTransaction(id);
        } else if (phase == Phase::idle || phase == Phase::collecting) {
            const int key = firstOf(request.keys);
            if (request.kind == Kind::get) {
                forEachStart(id, key, &Protocol::read);
            } else {
                runLockRound(id, key);
            }
        }
        for (int key : Each(request.written & request.keys)) {
            for (int node : Each(branchOf(id, key).targets)) deliverProposal(id, key, node);
            if (phase == Phase::proposing) concludeProposal(id, key);
            if (request.isForwarded && phase != Phase::idle) runOrigin(id, key);
            repair(id, key);
        }
    }
    if (scenario.cluster == Cluster::moving) runMove();
    for (int node = 0; node < scenario.nodeCount(); node++) {
        if (allows(Fault::restarts)) crash(node, false);
        if (allows(Fault::death) && !now.dead) crash(node, true);
    }
    for (Step& each : steps) reduce(each.state);
    return steps;
}

// Adds a step, and returns its state for the caller to change before it adds another.
State& Protocol::step(const char* action, int command, int key, int node) {
    steps.push_back({action, command, key, node, now});
    return steps.back().state;
}

Nodes Protocol::members(Stage stage) const {
    if (scenario.cluster != Cluster::moving) return only(scenario.nodeCount()) - 1;
    return stage == Stage::old ? 0b0111 : stage == Stage::next ? 0b1011 : 0b1111;
}

bool Protocol::isMajority(Stage stage, Nodes nodes) const {
    if (stage == Stage::joint) {
        return isMajority(Stage::old, nodes) && isMajority(Stage::next, nodes);
    }
    return 2 * count(nodes & members(stage)) > count(members(stage));
}

bool Protocol::isOnMajority(Stage stage, int key, Context context) const {
    Nodes holders = 0;
    for (int node : Each(members(stage) & ~now.dead)) {
        if (includes(now.replicas[key][node].copy, context)) holders |= only(node);
    }
    return isMajority(stage, holders);
}

// Whether the replica has no lock, or may lose it now. Losing a lock matters only to the step that
// it enables, so that step ends the lock, and no states are spent on earlier moments.
bool Protocol::isVacant(int key, int node) const {
    const int holder = now.replicas[key][node].lock;
    if (holder == nobody || now.commands[holder].phase == Phase::abandoned) return true;
    if (hasEvaluatedOwn(key, node) && follows(Rule::ownLockOutlastsProposal)) return false;
    return allows(Fault::lostLocks);
}

bool Protocol::hasEvaluatedOwn(int key, int node) const {
    const int holder = now.replicas[key][node].lock;
    if (holder == nobody) return false;
    return branchOf(holder, key).coordinator == node && branchOf(holder, key).isEvaluated;
}

// A command begins with its first step. An earlier start would only give it fewer predecessors.
void Protocol::begin(State& next, int id) const {
    Command& command = next.commands[id];
    if (command.phase != Phase::idle) return;
    command.phase = Phase::collecting;
    for (int other = 0; other < scenario.commandCount(); other++) {
        if (now.commands[other].outcome == Outcome::acknowledged) {
            command.predecessors |= only(other);
        }
    }
}

// Proceeds with the branch, or if it has not started, with each choice of stage and coordinator.
void Protocol::forEachStart(int id, int key, void (Protocol::*proceed)(int, int, const Branch&)) {
    const Branch& branch = branchOf(id, key);
    if (branch.granted) return (this->*proceed)(id, key, branch);
    const Request& request = scenario.requests[id];
    const bool isPlaced = branch.coordinator != nobody;
    const Nodes coordinators = isPlaced ? only(branch.coordinator) : request.coordinators;
    const bool keepsStage = isPlaced && request.isForwarded && follows(Rule::requestKeepsStage);
    for (Stage stage : {Stage::old, Stage::joint, Stage::next}) {
        if (!mayStartIn(stage) || (keepsStage && stage != branch.stage)) continue;
        for (int node : Each(coordinators & members(stage) & ~now.dead)) {
            (this->*proceed)(id, key, Branch{static_cast<std::int8_t>(node), stage});
        }
    }
}

void Protocol::merge(State& next, int key, int node, Context context) const {
    Replica& replica = next.replicas[key][node];
    replica.copy |= context;
    if (replica.intent != nobody && has(replica.copy, replica.intent)) replica.intent = nobody;
}

// A lock that is released late could only refuse others, so all of a command's end at once.
void Protocol::release(State& next, int id) const {
    for (auto& replicas : next.replicas) {
        for (Replica& replica : replicas) {
            if (replica.lock == id) replica.lock = nobody;
        }
    }
}

// A GET reads any majority, and replies once a majority has what it saw.
void Protocol::read(int id, int key, const Branch& branch) {
    if (isMajority(branch.stage, branch.granted)) {
        if (follows(Rule::readRepair) && !isOnMajority(branch.stage, key, branch.seen)) return;
        decide(step("replies", id, key, nobody), id);
        return;
    }
    const Nodes asked = branch.granted ? members(branch.stage) : only(branch.coordinator);
    for (int node : Each(asked & ~branch.granted & ~now.dead)) {
        const Replica& replica = now.replicas[key][node];
        if (replica.intent != nobody && follows(Rule::intentRefusesReads)) continue;
        const bool meetsLock = replica.lock != nobody && isTransaction(replica.lock) &&
                               follows(Rule::transactionLockRefusesReads);
        if (meetsLock && !isVacant(key, node)) continue;

        State& next = step(meetsLock ? "reads, after a lock is lost," : "reads", id, key, node);
        begin(next, id);
        if (meetsLock) next.replicas[key][node].lock = nobody;
        Branch& after = next.commands[id].branches[key];
        after.stage = branch.stage;
        after.seen |= replica.copy & allWrites;
        after.granted |= only(node);
        // Which majority it was no longer matters.
        if (isMajority(after.stage, after.granted)) after.granted = members(after.stage);
    }
}

// Takes one more lock, in node order, towards a majority that includes the coordinator.
void Protocol::lock(int id, int key, const Branch& branch) {
    const int own = branch.coordinator;
    if (isQueued(id, key, own)) return;
    for (int node : Each(members(branch.stage) & ~now.dead)) {
        const bool isInOrder =
            only(node) > branch.granted && (node <= own || has(branch.granted, own));
        const bool isNeeded = node == own || !isMajority(branch.stage, branch.granted | only(own));
        const Replica& replica = now.replicas[key][node];
        if (!isInOrder || !isNeeded || !isVacant(key, node)) continue;
        if (replica.intent != nobody && follows(Rule::intentRefusesWrites)) continue;

        State& next =
            step(replica.lock == nobody ? "locks" : "locks, after a lock is lost,", id, key, node);
        begin(next, id);
        connect(next, own, node);
        next.replicas[key][node].lock = static_cast<std::int8_t>(id);
        Branch& after = next.commands[id].branches[key] = branch;
        after.granted |= only(node);
        if (follows(Rule::grantShowsCopy)) after.seen |= replica.copy;
    }
}

// Ordinary writes, read repair, hints and anti-entropy: whatever is stored or committed can reach
// any replica at any time.
void Protocol::repair(int id, int key) {
    const Nodes alive = members(Stage::joint) & ~now.dead;
    Context available = 0;
    for (int node : Each(alive)) available |= now.replicas[key][node].copy;
    if (isTransaction(id) && now.commands[id].phase == Phase::decided) available |= only(id);

    for (int node : Each(alive)) {
        const Context missing = available & ~now.replicas[key][node].copy;
        if (has(missing, id)) merge(step("is merged", id, key, node), key, node, recordOf(id, key));
        // Except at a proposer, a fresh actor can only make the replica refuse.
        const bool mayMatter = hasEvaluatedOwn(key, node) || scenario.extra == Extra::definiteReply;
        if ((missing & actorNotedFor(id)) && mayMatter) {
            merge(step("has its fresh actor merged", id, key, node), key, node, actorNotedFor(id));
        }
    }
}

void Protocol::crash(int node, bool isForGood) {
    State& next = step(isForGood ? "death" : "restart", nobody, nobody, node);
    if (isForGood) next.dead = only(node);
    for (auto& replicas : next.replicas) {
        replicas[node].lock = nobody;
        if (!follows(Rule::intentSurvivesRestart)) replicas[node].intent = nobody;
    }
    for (int id = 0; id < scenario.commandCount(); id++) {
        const Request& request = scenario.requests[id];
        Command& command = next.commands[id];
        if (!request.written || command.phase == Phase::idle) continue;
        if (request.isForwarded && command.outcome != Outcome::acknowledged) {
            command.receipt.restarted |= only(node);
            command.receipt.holders &= ~only(node);
            command.receipt.fenced &= ~only(node);
        }
        // A transaction's driver is elsewhere. It merely finds that it has lost locks.
        const bool isRunning = command.phase == Phase::proposing ||
                               (command.phase == Phase::collecting && !isTransaction(id));
        Branch& branch = command.branches[firstOf(request.written)];
        if (!isRunning) {
            branch.targets &= ~only(node);  // Nobody resends on the new connection.
        } else if (branch.coordinator == node) {
            if (command.phase == Phase::collecting) {
                release(next, id);
                branch = Branch{branch.coordinator, branch.stage};
            }
            command.phase = Phase::abandoned;
            branch.accepted = 0;
        } else if (isForGood) {
            branch.accepted &= ~only(node);  // The worst case: its response is lost.
        }
    }
}

}  // namespace model
