// The order of steps, clients, repair and restarts.
#include "protocol.h"

#include <cassert>

namespace model {

Protocol::Protocol(const Scenario& scenario) : scenario(scenario), nodeCount(scenario.nodeCount()) {
    assert(scenario.commands.size() <= commandsMax && scenario.faults <= straysMax);
    for (int index = 0; index < int(scenario.commands.size()); index++) {
        const Command& command = scenario.commands[index];
        assert(!command.isForwarded || index < ticketsMax);
        for (int place = 0; place < int(command.coordinators.size()); place++) {
            assert(roles.size() + 1 < tasksMax);
            Task& task = first.tasks[roles.size()];
            task.node = command.coordinators[place];
            const bool isBranch = command.operation == Operation::transaction;
            task.key = isBranch ? place : command.keys == only(y);
            keyCount = std::max(keyCount, task.key + 1);
            roles.push_back({index, command.isForwarded ? place : 0});
        }
    }
    first.tasks[roles.size()].phase = Phase::ended;
    roles.push_back({-1, 0});
    if (!scenario.has(initialElement)) return;
    for (int node = 0; node < nodeCount; node++) {
        Record& copy = first.keys[x].replicas[node].copy;
        copy.context = copy.live = only(initialDot) | (scenario.hasExpiry() ? only(expiryDot) : 0);
    }
}

std::vector<Step>& Protocol::stepsFrom(const State& state) {
    now = state;
    steps.clear();
    for (int task = 0; task < int(roles.size()); task++) {
        switch (now.tasks[task].phase) {
        case Phase::unsent:
        case Phase::ready:
            if (!mayBegin(task)) break;
            for (int stage = oldestStage(now); stage <= now.stage; stage++) {
                if (!contains(holders(stage), now.tasks[task].node)) continue;
                if (!isSettler(task) && !contains(commandOf(task).stages, stage)) continue;
                if (isDirect(task) && now.tasks[task].phase == Phase::unsent) {
                    beginDirectly(task, stage);
                    continue;
                }
                beginRead(task, stage);
                proposeDirectly(task, stage);
                beginLocking(task, stage);
            }
            break;
        case Phase::reading: continueRead(task); break;
        case Phase::locking: continueLocking(task); break;
        case Phase::proposing: continueProposal(task); break;
        case Phase::holding: commitAlone(task); break;
        case Phase::ended: beginSettlement(task); break;
        }
    }
    for (int index = 0; index < int(scenario.commands.size()); index++) {
        if (scenario.commands[index].operation != Operation::transaction) continue;
        continueTransaction(index);
    }
    deliverStrays();
    for (int node = 0; node < nodeCount; node++) {
        if (!contains(holders(oldestStage(now)) | holders(now.stage), node)) continue;
        for (int key = 0; key < keyCount; key++) {
            repair(key, node);
            continueDrop(key, node);
        }
        if (scenario.has(restarts) && now.faults < scenario.faults) restart(node);
    }
    if (scenario.has(purge)) now.isPurging ? continuePurge() : beginPurge();
    if (scenario.has(move)) advanceMove();
    if (scenario.hasExpiry()) passTime();
    return steps;
}

// Adds a step, and returns its state for the caller to change.
State& Protocol::step(const char* action, int task, int node) {
    steps.push_back({action, task, node, now});
    return steps.back().state;
}

bool Protocol::runs(int task, Operation operation) const {
    return !isSettler(task) && commandOf(task).operation == operation;
}

const Replica& Protocol::replicaOf(int task, int node) const {
    return now.keys[now.tasks[task].key].replicas[node];
}

bool Protocol::mayBegin(int task) const {
    if (now.tasks[task].phase == Phase::ready) return true;
    const auto [command, attempt] = roles[task];
    // An attempt that its client has given up on can still arrive.
    if (now.history[command].status > Observation::pending) {
        return commandOf(task).isForwarded && attempt < now.lastAttempt[command];
    }
    return commandOf(task).order != Order::afterReply ||
           now.history[command - 1].status > Observation::pending;
}

// A client sends its command as late as possible, which leaves the fewest valid orders.
void Protocol::send(State& state, int command) const {
    if (state.history[command].status != Observation::unsent) return;
    if (scenario.commands[command].order == Order::pipelined) send(state, command - 1);
    state.history[command].status = Observation::pending;
    for (int other = 0; other < commandsMax; other++) {
        if (state.history[other].status != Observation::answered) continue;
        state.history[command].after |= only(other);
    }
}

Round& Protocol::beginRound(State& state, int task, Phase phase, int stage) const {
    const auto [command, attempt] = roles[task];
    if (command >= 0) send(state, command);
    if (attempt > 0 && attempt > state.lastAttempt[command]) state.lastAttempt[command] = attempt;
    state.tasks[task].phase = phase;
    state.tasks[task].round.stage = stage;
    return state.tasks[task].round;
}

void Protocol::endRound(State& state, int task, Phase phase) const {
    Task& ended = state.tasks[task];
    ended.phase = phase;
    ended.round = {};
    if (phase == Phase::ended) ended.isInDoubt = false;
    if (!ended.isInDoubt) ended.reply = {};
    for (Replica& replica : state.keys[ended.key].replicas) replica.lock &= ~only(task);
    if (phase == Phase::ended && isSettler(task)) ended.node = ended.key = 0;
}

// Ends the task. Its client learns the reply at once, which leaves the fewest valid orders.
void Protocol::answer(State& state, int task, Reply reply) const {
    const auto [command, attempt] = roles[task];
    const int key = state.tasks[task].key;
    endRound(state, task, Phase::ended);
    if (command < 0 || state.history[command].status != Observation::pending) return;
    const bool isReplaced = commandOf(task).isForwarded && attempt < state.lastAttempt[command];
    if (isReplaced && follows(Rule::onlyLastAttemptReplies)) return;
    if (reply.kind == Reply::ruledOut) state.history[command].status = Observation::failed;
    if (reply.kind != Reply::value) return;
    state.history[command].status = Observation::answered;
    state.history[command].replies[key] = reply.elements;
}

void Protocol::merge(State& state, int key, int node, const Record& record) const {
    Key& merged = state.keys[key];
    const Record former = merged.replicas[node].copy;
    merged.replicas[node].merge(record);
    if (!scenario.has(lateWrites) || former.covers(record)) return;
    if (former.version > merged.late.version) merged.late = former;
}

// Stands for notices, ordinary writes, hints, read repair and anti-entropy.
void Protocol::repair(int key, int node) {
    const auto offer = [&](const Record& record) {
        if (now.keys[key].replicas[node].copy.covers(record)) return;
        merge(step("a chosen record arrives", -1, node), key, node, record);
    };
    for (int source = 0; source < nodeCount; source++) offer(now.keys[key].replicas[source].copy);
    offer(now.keys[key].late);
}

// The floor rises at least to the promise. A higher one could only refuse more.
void Protocol::restart(int node) {
    State& next = step("restarts", -1, node);
    next.faults++;
    loseDrops(next, node);
    for (int task = 0; task < int(roles.size()); task++) {
        const Task& lost = now.tasks[task];
        if (lost.node != node || !(lost.isInRound() || lost.phase == Phase::ready)) continue;
        if (lost.phase == Phase::holding) continue;  // Its record is in the transaction's intents.
        if (lost.phase == Phase::proposing) leaveStray(next, lost.round.proposal);
        endRound(next, task, isRetry(task) ? Phase::ready : Phase::ended);
    }
    for (Key& key : next.keys) {
        Replica& replica = key.replicas[node];
        replica.lock = 0;
        if (!follows(Rule::restartKeepsPromises)) replica.promise = replica.intent.version;
        if (!follows(Rule::restartKeepsIntents)) replica.dropIntent();
        for (int branch = 0; branch < tasksMax; branch++) {
            if (follows(Rule::emptyIntentsAreDurable) || writes(branch)) continue;
            replica.prepared &= ~only(branch);
        }
    }
}

}  // namespace model
