// A replica is shown as `A {i0}v2 p4 intent {i01}v4`: its elements, version, promise and intent.
// An element is a command's number, `i` for the initial one, or `!` for a write that ran twice.
// With an expiry, element 0 is the expiry time. Each step renumbers the ballots.
#include "trace.h"

namespace model {
namespace {

std::string nameOfNode(int node) { return std::string(1, char('A' + node)); }

std::string show(Value value) {
    std::string text = "{";
    for (int element : {initialValue, 0, 1, 2, 3, repeatedValue}) {
        if (contains(value, element)) text += "0123i!"[element];
    }
    return text + "}";
}

std::string show(const Record& record, const Protocol& protocol) {
    return show(protocol.valueOf(record)) + "v" + std::to_string(record.version);
}

std::string nameOfTask(int task, const Protocol& protocol) {
    const auto [command, attempt] = protocol.roles[task];
    if (command < 0) return "a settlement";
    const char* names[] = {"get", "set", "update", "pop", "transaction", "persist"};
    const Task& first = protocol.initial().tasks[task];
    return (attempt > 0 ? "retry of " : "") +
           std::string(names[int(protocol.scenario.commands[command].operation)]) + " " +
           std::to_string(command) + " (" + "xy"[first.key] + ", " + nameOfNode(first.node) + ")";
}

}  // namespace

std::string describe(const Step& step, const State& before, const Protocol& protocol) {
    std::string line = step.node < 0 ? "   " : nameOfNode(step.node) + ": ";
    if (step.task >= 0) line += nameOfTask(step.task, protocol) + " ";
    line += step.action;
    for (int command = 0; command < commandsMax; command++) {
        const Observation& seen = step.state.history[command];
        if (seen.status == before.history[command].status) continue;
        if (seen.status == Observation::failed) line += ", and fails";
        if (seen.status != Observation::answered || step.task < 0) continue;
        line += ", reply ";
        for (int key = 0; key < protocol.keyCount; key++) line += show(seen.replies[key]);
    }
    line.resize(std::max<size_t>(line.size(), 64), ' ');
    for (int key = 0; key < protocol.keyCount; key++) {
        for (int node = 0; node < protocol.nodeCount; node++) {
            const Replica& replica = step.state.keys[key].replicas[node];
            line += (node == 0 ? " | " : ", ") + nameOfNode(node) + " ";
            line += show(replica.copy, protocol);
            if (replica.promise > replica.copy.version) {
                line += " p" + std::to_string(replica.promise);
            }
            if (replica.hasIntent()) line += " intent " + show(replica.intent, protocol);
            if (replica.prepared) line += " prepared";
            if (replica.remembersDrop) line += " dropped";
        }
    }
    return line;
}

}  // namespace model
