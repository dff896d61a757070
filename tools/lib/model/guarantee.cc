// Looks for a serial order by trying all. It uses nothing but what clients see.
#include "guarantee.h"

#include <array>

namespace model {
namespace {

using Values = std::array<Value, keysMax>;

class SerialOrders {
public:
    SerialOrders(const State& state, const Scenario& scenario)
        : history(state.history), commands(scenario.commands) {
        for (int index = 0; index < int(commands.size()); index++) {
            if (history[index].status == Observation::answered) answered |= only(index);
            if (history[index].status == Observation::pending) pending |= only(index);
        }
        Value initial = scenario.has(initialElement) ? only(initialValue) : 0;
        if (scenario.hasExpiry()) initial |= only(expiryCommand);
        extend(0, {initial, 0});
    }

    bool exist() const { return finalValues[x] != 0; }
    bool mayEndWith(int key, Value value) const { return finalValues[key] >> value & 1; }

private:
    const Observation* history;
    const std::vector<Command>& commands;
    Set answered = 0, pending = 0;
    uint64_t finalValues[keysMax] = {};

    void extend(Set done, Values values) {
        if (includes(done, answered)) {
            for (int key : {x, y}) finalValues[key] |= uint64_t(1) << values[key];
        }
        for (int index = 0; index < int(commands.size()); index++) {
            if (!contains((answered | pending) & ~done, index)) continue;
            if (!includes(done, history[index].after)) continue;
            const bool isOvertaken =
                contains(done, index + 1) && commands[index + 1].order == Order::pipelined;
            Values next = values;
            if (!isOvertaken && run(index, next)) extend(done | only(index), next);
        }
    }

    // Returns false if the command has had another reply.
    bool run(int index, Values& values) const {
        const Command& command = commands[index];
        for (int key : {x, y}) {
            const bool isNamed = contains(command.keys, key);
            const bool hasBranch = command.operation == Operation::transaction &&
                                   key < int(command.coordinators.size());
            if (!isNamed && !hasBranch) continue;
            const bool showsValue = contains(answered, index) &&
                                    command.operation != Operation::set &&
                                    command.operation != Operation::expiry;
            if (showsValue && history[index].replies[key] != values[key]) return false;
            if (!isNamed) continue;
            switch (command.operation) {
            case Operation::get: break;
            case Operation::set: values[key] = only(index); break;
            case Operation::pop: values[key] = 0; break;
            case Operation::update:
            case Operation::transaction: values[key] |= only(index); break;
            case Operation::persist: values[key] &= ~only(expiryCommand); break;
            case Operation::expiry:
                if (contains(values[key], expiryCommand)) values[key] = 0;
            }
        }
        return true;
    }
};

}  // namespace

bool keepsGuarantee(const State& state, const Protocol& protocol) {
    const SerialOrders orders(state, protocol.scenario);
    if (!orders.exist()) return false;
    for (int key = 0; key < protocol.keyCount; key++) {
        const Replica* replicas = state.keys[key].replicas;
        Set answering = 0;
        for (int node = 0; node < protocol.nodeCount; node++) {
            if (!replicas[node].hasIntent() && !replicas[node].prepared) answering |= only(node);
        }
        for (Set asked = answering; asked; asked = (asked - 1) & answering) {
            if (!protocol.isReadMajority(asked, state.stage) &&
                !protocol.isReadMajority(asked, protocol.oldestStage(state))) {
                continue;
            }
            Record merged{};
            for (int node = 0; node < protocol.nodeCount; node++) {
                if (contains(asked, node)) merged.merge(replicas[node].copy);
            }
            // A read that finds the key expired does not reply at once.
            const bool isPast = state.history[expiryCommand].status == Observation::answered;
            if (isPast && contains(merged.live, expiryDot)) continue;
            if (!orders.mayEndWith(key, protocol.valueOf(merged))) return false;
        }
    }
    return true;
}

}  // namespace model
