// Locking rounds: promises, raised ballots and adoption.
//
// A replica may end a lock at any time, so it grants one whenever it is asked. Only a transaction
// ever asks whether it still has its lock.
#include "protocol.h"
#include "reduction.h"

namespace model {

// Other keys advance the counters, so a new ballot can fall anywhere among the higher ones.
std::vector<Ballot> Protocol::ballotsAbove(Ballot least, int key) const {
    std::vector<Ballot> ballots;
    const int top = highestBallot(now, key);
    for (int ballot = least + 1; ballot <= top + 1; ballot += 2) ballots.push_back(ballot);
    return ballots;
}

bool Protocol::isProposing(int key, int node) const {
    return std::any_of(now.tasks, now.tasks + roles.size(), [&](const Task& task) {
        return task.phase == Phase::proposing && task.key == key && task.node == node;
    });
}

// Whether the replica grants no lock and takes no proposal.
bool Protocol::isBlocked(int key, int node) const {
    if (now.keys[key].replicas[node].prepared && follows(Rule::preparedBlocksWriters)) return true;
    return follows(Rule::ownProposalBlocks) && isProposing(key, node);
}

// The first grant fixes the ballot: the one that was asked for, or a raised one.
void Protocol::beginLocking(int task, int stage) {
    const Task& self = now.tasks[task];
    const Replica* replicas = now.keys[self.key].replicas;
    const bool isAnyOpen = std::any_of(replicas, replicas + nodeCount, [](const Replica& replica) {
        return replica.hasIntent();
    });
    if (runs(task, Operation::get) && !isAnyOpen && !now.pastExpiry) return;
    for (int node = 0; node < nodeCount; node++) {
        if (node == self.node || !contains(holders(stage), node)) continue;
        if (isBlocked(self.key, node)) continue;
        const Ballot least = std::max(replicas[node].highest(), replicas[self.node].highest());
        for (Ballot ballot : ballotsAbove(least, self.key)) {
            State& next = step("begins a round with a grant", task, node);
            Round& round = beginRound(next, task, Phase::locking, stage);
            round.ballot = ballot;
            round.answered = only(self.node);
            grant(next, task, node);
        }
    }
}

void Protocol::continueLocking(int task) {
    const Task& self = now.tasks[task];
    const Round& round = self.round;
    learn(task);
    open(task);
    for (int node = 0; node < nodeCount; node++) {
        if (!contains(holders(round.stage) & ~round.answered & ~round.refusing, node)) continue;
        if (isBlocked(self.key, node)) continue;
        const Ballot highest = replicaOf(task, node).highest();
        if (round.ballot > highest) {
            grant(step("gets a grant", task, node), task, node);
        } else if (!follows(Rule::raiseRestartsRound)) {
            for (Ballot raised : ballotsAbove(highest, self.key)) {
                State& next = step("gets a raised grant", task, node);
                next.tasks[task].round.ballot = raised;
                grant(next, task, node);
            }
        }
    }
}

void Protocol::grant(State& state, int task, int node) const {
    Round& round = state.tasks[task].round;
    Replica& replica = state.keys[state.tasks[task].key].replicas[node];
    replica.promise = std::max(replica.promise, round.ballot);
    replica.lock = runs(task, Operation::transaction) ? only(task) : 0;
    round.answered |= only(node);
    round.shown.merge(replica.copy);
    const bool isPreferred = follows(Rule::adoptHighest)
                                 ? replica.intent.version > round.intent.version
                                 : round.intent.version == 0;
    if (isPreferred) round.intent = replica.intent;
    // Who has granted no longer matters. A transaction goes on, and locks all that respond.
    if (isMajority(round.answered, round.stage) && !runs(task, Operation::transaction)) {
        round.answered = holders(round.stage);
    }
}

// The coordinator merges its own intent if enough grants have shown it too. One has, so only n = 5
// needs a count.
void Protocol::learn(int task) {
    const Task& self = now.tasks[task];
    const Replica& own = replicaOf(task, self.node);
    if (!own.hasIntent() || !isMajority(self.round.answered, self.round.stage)) return;
    if (self.round.stage == joint || self.round.stage == serving) return;
    int acceptors = 0;
    for (int node = 0; node < nodeCount; node++) {
        acceptors += replicaOf(task, node).intent.version == own.intent.version;
    }
    const bool isChosen = self.round.intent.version == own.intent.version &&
                          (!scenario.has(fiveReplicas) || acceptors >= 3);
    if (!isChosen && follows(Rule::learningNeedsMajority)) return;
    State& next = step("learns that its intent is chosen", task, self.node);
    merge(next, self.key, self.node, own.intent);
}

// The coordinator promises last. It then adopts an intent, or evaluates its command.
void Protocol::open(int task) {
    const Task& self = now.tasks[task];
    const bool hasMajority = isMajority(self.round.answered, self.round.stage);
    // A `SET` of a global key may leave the last promise to its proposal.
    const bool mayBeDirect = runs(task, Operation::set) && !self.isInDoubt && !isRetry(task);
    if (!hasMajority && !(mayBeDirect && targetsOf(self))) return;
    if (isBlocked(self.key, self.node) || contains(self.round.refusing, self.node)) return;
    const Replica& own = replicaOf(task, self.node);
    if (self.round.ballot <= std::max(own.copy.version, self.round.shown.version)) return;
    if (self.round.ballot <= own.promise && follows(Rule::coordinatorPromises)) return;

    State& next = step("promises last", task, self.node);
    Replica& replica = next.keys[self.key].replicas[self.node];
    const Round& round = next.tasks[task].round;
    // For a large collection this is a fetch, which brings the base of any intent that was shown.
    if (follows(Rule::adopterHoldsBase) || round.intent.version <= round.shown.version) {
        merge(next, self.key, self.node, round.shown);
    }
    grant(next, task, self.node);
    if (round.intent.version <= replica.copy.version || !follows(Rule::adoption)) {
        evaluate(next, task);
    } else if (hasMajority && round.intent.version < round.ballot) {
        steps.back().action = "promises last, and adopts an intent";
        propose(next, task, Purpose::adoption, round.intent);
    } else {
        steps.pop_back();
    }
}

// A replica finishes its open intent.
void Protocol::beginSettlement(int task) {
    if (!isSettler(task) || !scenario.has(settlements) || now.faults == scenario.faults) return;
    for (int key = 0; key < keyCount; key++) {
        for (int node = 0; node < nodeCount; node++) {
            if (!now.keys[key].replicas[node].hasIntent()) continue;
            State& next = step("begins", task, node);
            next.faults++;
            next.tasks[task].phase = Phase::ready;
            next.tasks[task].node = node;
            next.tasks[task].key = key;
        }
    }
}

}  // namespace model
