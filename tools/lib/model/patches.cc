#include "patches.h"

namespace model {
namespace {

// The dots of all that these replicas can merge. One intent may be the base of another.
Set rebuiltDots(const Key& key, Set nodes) {
    Record rebuilt{};
    for (int pass = 0; pass < __builtin_popcount(nodes); pass++) {
        for (int node = 0; node < nodesMax; node++) {
            if (!contains(nodes, node)) continue;
            rebuilt.merge(key.replicas[node].copy);
            rebuilt.merge(key.replicas[node].intent);
        }
    }
    return rebuilt.context;
}

}  // namespace

bool majoritiesHoldWrites(const State& state, const Protocol& protocol) {
    if (!protocol.scenario.has(patches)) return true;
    Set acknowledged = 0;
    for (int task = 0; protocol.roles[task].command >= 0; task++) {
        const int command = protocol.roles[task].command;
        if (protocol.scenario.commands[command].operation != Operation::update) continue;
        if (state.history[command].status == Observation::answered) acknowledged |= only(task);
    }
    for (Set nodes = 0; nodes < only(protocol.nodeCount); nodes++) {
        if (!protocol.isMajority(nodes, state.stage)) continue;
        if (!includes(rebuiltDots(state.keys[x], nodes), acknowledged)) return false;
    }
    return true;
}

}  // namespace model
