// One purge of x's tombstone.
#include "protocol.h"

namespace model {

// Stands for the comparisons and `purge-rest`, which outlasts the rounds and messages before it.
void Protocol::beginPurge() {
    const Replica* replicas = now.keys[x].replicas;
    const Record& tombstone = replicas[A].copy;
    if (tombstone.live || !tombstone.version) return;
    if (scenario.has(move) && now.stage != moved) return;
    for (int node = 0; node < nodeCount; node++) {
        if (!contains(holders(now.stage), node)) continue;
        const Replica& replica = replicas[node];
        if (!replica.copy.equals(tombstone) && follows(Rule::purgeNeedsAllReplicas)) return;
        if (replica.hasIntent() || replica.prepared) return;
    }
    for (const Task& task : now.tasks) {
        if (task.isInRound()) return;
    }
    for (int task = 0; !isSettler(task) && follows(Rule::purgeAwaitsTickets); task++) {
        const bool isPending = now.history[roles[task].command].status == Observation::pending;
        if (isPending && commandOf(task).isForwarded) return;
    }

    State& next = step("all replicas confirm the tombstone", -1, -1);
    next.isPurging = true;
    next.tombstone = tombstone.version;
    next.keys[x].late = {};
    if (scenario.has(move)) next.keys[x].replicas[C] = {};
    if (follows(Rule::purgeOutlastsMessages)) std::fill_n(next.strays, straysMax, Proposal{});
    for (int task = 0; !isSettler(task); task++) {
        const int command = roles[task].command;
        if (now.history[command].status == Observation::unsent) continue;
        const bool isForwarded = commandOf(task).isForwarded;
        // A doubt has been given up by now, and a first attempt has passed its deadline.
        const bool hasEnded = now.tasks[task].isInDoubt ? follows(Rule::purgeAwaitsDoubts)
                                                        : isForwarded && !isRetry(task);
        if (hasEnded) endRound(next, task, Phase::ended);
    }
}

// Each replica deletes at its own time, or never. Repair can bring the tombstone back.
void Protocol::continuePurge() {
    for (int node = 0; node < nodeCount; node++) {
        if (!contains(holders(now.stage), node)) continue;
        Replica& replica = step("purges", -1, node).keys[x].replicas[node];
        if (replica.copy.version != now.tombstone) continue;
        if (follows(Rule::purgeRaisesFloor)) replica.promise = replica.highest();
        replica.copy = {};
    }
}

}  // namespace model
