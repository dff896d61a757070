#include "search.h"

#include <cstring>
#include <deque>
#include <utility>

#include "guarantee.h"
#include "patches.h"
#include "reduction.h"
#include "trace.h"

namespace model {
namespace {

// The states that were reached, in a table with open addressing. A slot has 62 bits of a state's
// hash, and the fewest faults that have led to it.
class Visited {
public:
    // Returns whether the state is new, or leaves room for more faults than before.
    bool insert(State& state) {
        if (2 * count >= slots.size()) grow();
        const uint8_t faults = std::exchange(state.faults, 0);
        const uint64_t entry = hashOf(state) << faultBits | faults;
        state.faults = faults;
        uint64_t& slot = find(entry);
        if (slot != 0 && slot <= entry) return false;
        count += slot == 0;
        slot = entry;
        return true;
    }

    size_t count = 0;

private:
    static constexpr int faultBits = 2;
    std::vector<uint64_t> slots = std::vector<uint64_t>(1024);

    static uint64_t hashOf(const State& state) {
        uint64_t words[(sizeof state + 7) / 8] = {};
        std::memcpy(words, &state, sizeof state);
        uint64_t hash = 1;
        for (uint64_t word : words) {
            const __uint128_t product = __uint128_t(hash ^ word) * 0x9E3779B97F4A7C15;
            hash = uint64_t(product) ^ uint64_t(product >> 64);
        }
        return hash;
    }

    uint64_t& find(uint64_t entry) {
        for (size_t index = entry >> faultBits;; index++) {
            uint64_t& slot = slots[index & (slots.size() - 1)];
            if (slot == 0 || slot >> faultBits == entry >> faultBits) return slot;
        }
    }

    void grow() {
        std::vector<uint64_t> former(2 * slots.size());
        former.swap(slots);
        for (uint64_t entry : former) {
            if (entry) find(entry) = entry;
        }
    }
};

// How a state was first reached.
struct Origin {
    uint32_t parent;
    uint32_t step;
};

std::vector<std::string> replay(Protocol& protocol, const std::vector<Origin>& origins) {
    std::vector<uint32_t> path;
    for (size_t index = origins.size() - 1; index != 0; index = origins[index].parent) {
        path.push_back(origins[index].step);
    }
    std::vector<std::string> lines;
    State state = protocol.initial();
    for (auto index = path.rbegin(); index != path.rend(); ++index) {
        Step step = protocol.stepsFrom(state)[*index];
        reduce(step.state, protocol);
        lines.push_back(describe(step, state, protocol));
        state = step.state;
    }
    return lines;
}

bool hasAllReplies(const State& state, const Scenario& scenario) {
    return std::all_of(state.history, state.history + scenario.commands.size(),
                       [](const Observation& one) { return one.status == Observation::answered; });
}

}  // namespace

Result search(const Scenario& scenario) {
    Protocol protocol(scenario);
    Visited visited;
    std::deque<State> frontier = {protocol.initial()};
    visited.insert(frontier.front());
    std::vector<Origin> origins = {{0, 0}};
    bool answersAll = false;

    for (uint32_t parent = 0; !frontier.empty(); parent++) {
        std::vector<Step>& steps = protocol.stepsFrom(frontier.front());
        frontier.pop_front();
        for (uint32_t index = 0; index < steps.size(); index++) {
            State& state = steps[index].state;
            if (hasFutileRound(state, protocol)) continue;
            reduce(state, protocol);
            if (!visited.insert(state)) continue;
            origins.push_back({parent, index});
            if (!keepsGuarantee(state, protocol) || !majoritiesHoldWrites(state, protocol)) {
                return {visited.count, true, answersAll, replay(protocol, origins)};
            }
            answersAll |= hasAllReplies(state, scenario);
            frontier.push_back(state);
        }
    }
    return {visited.count, false, answersAll, {}};
}

}  // namespace model
