// Besides the reductions here, a round that fails and a proposal that all replicas refuse are no
// steps. They leave only promises, which refuse more, and merged copies, which repair brings too.
// So the search covers their commands by letting them begin later.
#include "reduction.h"

#include <cassert>
#include <cstring>

namespace model {
namespace {

template <typename AnyState, typename Visit>
void forEachBallot(AnyState& state, int key, Visit visit) {
    const auto visitProposal = [&](auto& proposal) {
        visit(proposal.record.version);
        visit(proposal.base);
    };
    for (auto& replica : state.keys[key].replicas) {
        visit(replica.copy.version);
        visit(replica.intent.version);
        visit(replica.promise);
    }
    visit(state.keys[key].late.version);
    for (auto& task : state.tasks) {
        if (task.key != key || !task.isInRound()) continue;
        visit(task.round.ballot);
        visit(task.round.shown.version);
        visit(task.round.intent.version);
        visitProposal(task.round.proposal);
    }
    for (auto& stray : state.strays) {
        if (stray.key == key) visitProposal(stray);
    }
    if (key == x) visit(state.tombstone);
}

void renumberBallots(State& state, int key) {
    uint64_t used = 0;
    forEachBallot(state, key, [&](Ballot ballot) { used |= uint64_t(1) << ballot; });
    Ballot renumbered[64] = {};
    Ballot last = 0;
    for (used &= ~uint64_t(1); used; used &= used - 1) {
        last += 2;
        renumbered[__builtin_ctzll(used)] = last;
    }
    assert(last < 62);
    forEachBallot(state, key, [&](Ballot& ballot) { ballot = renumbered[ballot]; });
}

// Whether a ballot that a replica refuses now is refused for ever.
bool reliesOnPromises(const Scenario& scenario) {
    return scenario.follows(Rule::promisesRefuse) && scenario.follows(Rule::coordinatorPromises) &&
           scenario.follows(Rule::restartKeepsPromises) && scenario.follows(Rule::purgeRaisesFloor);
}

// Removes the targets that will always refuse a stray, and sorts the strays.
void reduceStrays(State& state, const Protocol& protocol) {
    const bool keepsPromises = reliesOnPromises(protocol.scenario);
    for (Proposal& stray : state.strays) {
        if (!stray.targets) continue;
        for (int node = 0; node < protocol.nodeCount && keepsPromises; node++) {
            const Replica& replica = state.keys[stray.key].replicas[node];
            if (stray.record.version < replica.highest()) stray.targets &= ~only(node);
        }
        const bool isOutdated = stray.stage < protocol.oldestStage(state) &&
                                protocol.scenario.follows(Rule::stageRefusesEarlier);
        stray.refusing &= stray.targets;
        if (!stray.targets || isOutdated) stray = {};
    }
    std::sort(state.strays, state.strays + straysMax, [](const auto& one, const auto& other) {
        return std::memcmp(&one, &other, sizeof one) > 0;
    });
}

void reduceReplicas(Key& key, const Protocol& protocol) {
    bool isLateNeeded = false;
    for (int node = 0; node < protocol.nodeCount; node++) {
        Replica& replica = key.replicas[node];
        // Only a purge lowers a version.
        if (!protocol.scenario.has(purge)) replica.promise = replica.highest();
        isLateNeeded |= !replica.copy.covers(key.late);
    }
    if (!isLateNeeded) key.late = {};
}

void reduceRound(Task& task, const State& state, const Protocol& protocol) {
    if (task.phase != Phase::locking) return;
    Round& round = task.round;
    if (round.intent.version <= round.shown.version) round.intent = {};
    if (protocol.scenario.has(purge)) return;
    const Record& own = state.keys[task.key].replicas[task.node].copy;
    if (round.intent.version <= own.version) round.intent = {};
    if (own.covers(round.shown)) round.shown = {};
}

// Once a transaction is decided, only its records and intents matter.
void reduceBranch(State& state, int branch, const Protocol& protocol) {
    Task& task = state.tasks[branch];
    if (task.phase != Phase::holding || !protocol.scenario.follows(Rule::abortWins)) return;
    if (state.decisions[protocol.roles[branch].command] == Decision::none) return;
    const Round former = std::exchange(task.round, Round{});
    task.round.stage = former.stage;
    task.round.shown = former.shown;
    task.reply = {};
    for (Replica& replica : state.keys[task.key].replicas) replica.lock &= ~only(branch);
}

// A direct branch that has lost its coordinator's lock can only abort. Its attempt leaves promises
// and intents that are dropped, so it is no step either.
bool hasFutileBranch(const State& state, const Protocol& protocol) {
    if (!protocol.scenario.follows(Rule::prepareNeedsLock)) return false;
    for (int branch = 0; branch < tasksMax; branch++) {
        const Task& task = state.tasks[branch];
        if (task.phase != Phase::holding || task.round.accepted) continue;
        if (!protocol.isDirect(branch)) continue;
        if (state.decisions[protocol.roles[branch].command] != Decision::none) continue;
        if (!contains(state.keys[task.key].replicas[task.node].lock, branch)) return true;
    }
    return false;
}

// The nodes that have not promised more than the ballot.
Set willingNodes(const Key& key, Ballot ballot) {
    Set willing = 0;
    for (int node = 0; node < nodesMax; node++) {
        if (key.replicas[node].highest() <= ballot) willing |= only(node);
    }
    return willing;
}

}  // namespace

bool hasFutileRound(const State& state, const Protocol& protocol) {
    if (!reliesOnPromises(protocol.scenario)) return false;
    if (hasFutileBranch(state, protocol)) return true;
    return std::any_of(state.tasks, state.tasks + tasksMax, [&](const Task& task) {
        const Round& round = task.round;
        if (task.phase != Phase::locking && (task.phase != Phase::proposing || round.accepted)) {
            return false;
        }
        const Set willing = willingNodes(state.keys[task.key], round.ballot);
        return task.phase == Phase::locking ? !contains(willing, task.node)
                                            : !(willing & round.proposal.targets);
    });
}

void reduce(State& state, const Protocol& protocol) {
    for (Task& task : state.tasks) reduceRound(task, state, protocol);
    for (int branch = 0; branch < tasksMax; branch++) reduceBranch(state, branch, protocol);
    for (int key = 0; key < protocol.keyCount; key++) reduceReplicas(state.keys[key], protocol);
    reduceStrays(state, protocol);
    for (int key = 0; key < protocol.keyCount; key++) renumberBallots(state, key);
}

Ballot highestBallot(const State& state, int key) {
    Ballot highest = 0;
    forEachBallot(state, key, [&](Ballot ballot) { highest = std::max(highest, ballot); });
    return highest;
}

}  // namespace model
