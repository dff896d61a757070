#include "properties.h"

#include "protocol.h"

namespace model {
namespace {

Commands judgedCommands(const Scenario& scenario, const State& state) {
    Commands judged = 0;
    for (int id = 0; id < scenario.commandCount(); id++) {
        if (state.commands[id].outcome == Outcome::acknowledged) judged |= only(id);
    }
    if (scenario.extra == Extra::everyStoredWrite) {
        for (int key = 0; key < keysMax; key++) judged |= state.stored(key) & allWrites;
    }
    return judged;
}

// Removes commands that need not follow any remaining one, until none can be removed.
bool hasCycle(Commands remaining, const Commands (&mustFollow)[commandsMax]) {
    for (Commands before = 0; before != remaining;) {
        before = remaining;
        for (int id : Each(before)) {
            if (!(mustFollow[id] & remaining)) remaining &= ~only(id);
        }
    }
    return remaining != 0;
}

}  // namespace

const char* nameOf(Verdict verdict) {
    constexpr const char* names[] = {"holds", "conflict", "stale",    "cycle",
                                     "twice", "no reply", "too large"};
    return names[static_cast<int>(verdict)];
}

// A command follows the writes that it has seen, and precedes the other writes of its keys. With
// real time, these edges have no cycle exactly if the commands are strictly serializable.
Verdict judge(const Scenario& scenario, const State& state) {
    for (int id = 0; id < scenario.commandCount(); id++) {
        if (state.commands[id].outcome != Outcome::notRun) continue;
        if (has(state.stored(firstOf(scenario.requests[id].written)), id)) return Verdict::twice;
    }

    const Commands judged = judgedCommands(scenario, state);
    Commands mustFollow[commandsMax] = {};
    for (int id : Each(judged)) {
        const Command& command = state.commands[id];
        const Request& request = scenario.requests[id];
        mustFollow[id] |= command.predecessors;
        for (int other : Each(judged & ~only(id))) {
            for (int key : Each(request.keys & scenario.requests[other].keys)) {
                const Context seen = command.branches[key].seen;
                const Context seenByOther = state.commands[other].branches[key].seen & allWrites;
                const bool otherWrites = has(scenario.requests[other].written, key);
                const bool missesWrite = otherWrites && !has(seen, other);
                if (missesWrite && has(request.written, key) && !has(seenByOther, id)) {
                    return Verdict::conflict;
                }
                if (has(command.predecessors, other) &&
                    (missesWrite || !includes(seen, seenByOther))) {
                    return Verdict::stale;
                }
                if (missesWrite) {
                    mustFollow[other] |= only(id);
                } else if (otherWrites) {
                    mustFollow[id] |= only(other);
                }
            }
        }
    }
    return hasCycle(judged, mustFollow) ? Verdict::cycle : Verdict::holds;
}

// A client dies with its node, unless it forwards. A SET may give up. A command that is forwarded
// again becomes one that begins after the death.
bool isEveryClientAnswered(const Scenario& scenario, const State& state) {
    for (int id = 0; id < scenario.commandCount(); id++) {
        const Request& request = scenario.requests[id];
        const Command& command = state.commands[id];
        if (command.phase == Phase::idle || command.outcome >= Outcome::acknowledged) continue;
        const bool mayBeUnknown = request.kind == Kind::set || !request.isForwarded;
        if (command.phase != Phase::abandoned || !mayBeUnknown) return false;
    }
    return true;
}

}  // namespace model
