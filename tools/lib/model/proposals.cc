// Evaluating a command, and proposing, accepting and choosing its record.
#include "protocol.h"

namespace model {

Value Protocol::valueOf(const Record& record) const {
    Value value = 0;
    if (contains(record.live, initialDot)) value |= only(initialValue);
    if (contains(record.live, repeatedDot)) value |= only(repeatedValue);
    if (contains(record.live, expiryDot)) value |= only(expiryCommand);
    for (int task = 0; !isSettler(task); task++) {
        if (!contains(record.live, task)) continue;
        value |= only(contains(value, roles[task].command) ? repeatedValue : roles[task].command);
    }
    return value;
}

bool Protocol::changes(int task, const Record& record) const {
    switch (commandOf(task).operation) {
    case Operation::get: return false;
    case Operation::pop: return record.live;
    case Operation::persist: return contains(record.live, expiryDot);
    default: return contains(commandOf(task).keys, first.tasks[task].key);
    }
}

// Returns false if there is nothing to write. Any command deletes a key that it finds expired.
bool Protocol::apply(int task, Record& record) const {
    const bool isExpired = hasExpired(record, first.tasks[task].node);
    if (isExpired) record.live = 0;
    const bool isChanged = changes(task, record);
    if (!isChanged && !(isExpired && follows(Rule::expiryIsChosen))) return false;
    const Set dot = only(contains(record.context, task) ? repeatedDot : task);
    record.context |= dot;
    if (!isChanged) return true;
    switch (commandOf(task).operation) {
    case Operation::pop: record.live = 0; break;
    case Operation::set: record.live = dot; break;
    case Operation::persist: record.live &= ~only(expiryDot); break;
    default: record.live |= dot;
    }
    return true;
}

// Runs the task on its coordinator's copy.
void Protocol::evaluate(State& state, int task) const {
    Task& self = state.tasks[task];
    Record record = state.keys[self.key].replicas[self.node].copy;
    if (self.isInDoubt && !follows(Rule::settlementProposes)) {
        return resolveDoubt(state, task, record);
    }
    if (self.isInDoubt || isSettler(task)) return propose(state, task, Purpose::settlement, record);
    self.reply = {Reply::value, shownValue(record, self.node)};
    if (runs(task, Operation::set)) self.reply.elements = 0;
    if (runs(task, Operation::transaction)) return beginBranch(state, task, record);
    if (commandOf(task).isForwarded) return evaluateForwarded(state, task, record);
    if (!apply(task, record)) return answer(state, task, self.reply);
    propose(state, task, Purpose::command, record);
}

void Protocol::propose(State& state, int task, Purpose purpose, Record record) const {
    Task& self = state.tasks[task];
    Round& round = self.round;
    record.version = round.ballot;
    const Record& own = state.keys[self.key].replicas[self.node].copy;
    if (scenario.has(patches) && purpose != Purpose::adoption) record.base = own.context;
    const bool isDirect = !isMajority(round.answered, round.stage);
    const Set refusing = isDirect && follows(Rule::dropRefusesDirect) ? round.refusing : 0;
    round.proposal =
        {record, own.version, isDirect, round.stage, self.key, targetsOf(self), refusing};
    round.refusing = 0;
    round.purpose = purpose;
    round.shown = round.intent = {};
    self.phase = Phase::proposing;
}

// The peers with whose promise the round would have those of a majority.
Set Protocol::targetsOf(const Task& task) const {
    const Round& round = task.round;
    Set targets = 0;
    for (int node = 0; node < nodeCount; node++) {
        const Set promised = round.answered | round.accepted | only(node);
        if (isMajority(promised, round.stage) || !follows(Rule::directIsLastPromise)) {
            targets |= only(node);
        }
    }
    return targets & holders(round.stage) & ~only(task.node);
}

void Protocol::proposeDirectly(int task, int stage) {
    const Task& self = now.tasks[task];
    const Replica& own = replicaOf(task, self.node);
    if (isSettler(task) || self.isInDoubt || isRetry(task)) return;
    if (runs(task, Operation::transaction) || own.hasIntent()) return;
    const bool isAnyPairMajority = __builtin_popcount(holders(stage)) == 3;
    if (!isAnyPairMajority && follows(Rule::directIsLastPromise)) return;
    if (Record record = own.copy; isBlocked(self.key, self.node) || !apply(task, record)) return;
    for (Ballot ballot : ballotsAbove(own.highest(), self.key)) {
        State& next = step("proposes directly", task, self.node);
        beginRound(next, task, Phase::locking, stage).ballot = ballot;
        grant(next, task, self.node);
        evaluate(next, task);
    }
}

// Adds the step in which the replica accepts the proposal. Returns null if it refuses.
State* Protocol::accept(const Proposal& proposal, const char* action, int task, int node) {
    if (!contains(proposal.targets & ~proposal.refusing, node)) return nullptr;
    if (isBlocked(proposal.key, node)) return nullptr;
    if (proposal.stage < oldestStage(now) && follows(Rule::stageRefusesEarlier)) return nullptr;
    Replica replica = now.keys[proposal.key].replicas[node];
    if (replica.intent.version == proposal.base) replica.merge(replica.intent);  // A notice.
    // A fetch of the base is an earlier step of repair.
    if (!replica.copy.holdsBaseOf(proposal.record) && follows(Rule::acceptorHoldsBase)) {
        return nullptr;
    }

    const Ballot ballot = proposal.record.version;
    if (ballot <= std::max(replica.copy.version, replica.intent.version)) return nullptr;
    const bool isOutbid = proposal.isDirect ? ballot <= replica.promise : ballot < replica.promise;
    if (isOutbid && follows(Rule::promisesRefuse)) return nullptr;
    if (proposal.isDirect) {
        if (replica.hasIntent() && follows(Rule::directNeedsNoIntent)) return nullptr;
        const bool includesCopy = replica.copy.version <= proposal.base &&
                                  includes(proposal.record.context, replica.copy.context);
        if (!includesCopy && follows(Rule::directIncludesCopy)) return nullptr;
    }

    replica.promise = std::max(replica.promise, ballot);
    replica.intent = proposal.record;
    replica.intentStage = proposal.stage;
    replica.lock = 0;
    if (!follows(Rule::mergeOnlyChosen)) replica.merge(replica.intent);
    State& next = step(action, task, node);
    next.keys[proposal.key].replicas[node] = replica;
    return &next;
}

void Protocol::continueProposal(int task) {
    const Task& self = now.tasks[task];
    const Round& round = self.round;
    for (int node = 0; node < nodeCount; node++) {
        if (contains(round.accepted, node)) continue;
        if (State* next = accept(round.proposal, "is accepted", task, node)) {
            next->tasks[task].round.accepted |= only(node);
            next->tasks[task].round.proposal.targets = targetsOf(next->tasks[task]);
        }
    }
    choose(task);
    abandon(task);
}

// The coordinator accepts last.
void Protocol::choose(int task) {
    const Task& self = now.tasks[task];
    const Round& round = self.round;
    const Record& record = round.proposal.record;
    const auto suffices = [&](Set nodes) {
        // The departing replica may have dropped the partition.
        return isMajority(nodes, round.stage) || (now.stage == moved && isMajority(nodes, moved)) ||
               (round.accepted && !follows(Rule::choiceNeedsMajority));
    };
    if (!suffices(round.accepted)) {
        if (!suffices(round.accepted | only(self.node))) return;
        if (replicaOf(task, self.node).copy.version > record.version) return;
        if (scenario.has(storedOwnIntent)) {
            State& next = step("stores its own intent", task, self.node);
            next.keys[self.key].replicas[self.node].intent = record;
            next.keys[self.key].replicas[self.node].intentStage = round.stage;
            next.tasks[task].round.accepted |= only(self.node);
            return;
        }
    }
    State& next = step("is chosen", task, self.node);
    merge(next, self.key, self.node, record);
    if (scenario.has(patches)) next.keys[self.key].late = record;
    if (round.purpose == Purpose::settlement) forgetDrop(next, self.key, self.node);
    switch (round.purpose) {
    case Purpose::command: return answer(next, task, self.reply);
    case Purpose::adoption: return endRound(next, task, Phase::ready);
    case Purpose::settlement: return resolveDoubt(next, task, record);
    }
}

}  // namespace model
