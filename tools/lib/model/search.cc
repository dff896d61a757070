#include "search.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <string_view>

#include "protocol.h"

namespace model {
namespace {

using Index = std::uint32_t;

// About 1.5 GB.
constexpr Index statesMax = 10'000'000;

bool isSame(const State& one, const State& other) {
    return std::memcmp(&one, &other, sizeof(State)) == 0;
}

// States in order of discovery. They are compared in full, so no hash collision can hide one.
class StateSet {
public:
    Index size() const { return static_cast<Index>(states.size()); }
    const State& operator[](Index index) const { return states[index]; }

    // Returns the state's index, which is the former size if it is new.
    Index insert(const State& state) {
        if (2 * states.size() >= slots.size()) grow();
        const std::string_view bytes(reinterpret_cast<const char*>(&state), sizeof state);
        const auto hash = static_cast<std::uint32_t>(std::hash<std::string_view>()(bytes));
        for (std::size_t place = hash;; place++) {
            Slot& slot = slots[place & (slots.size() - 1)];
            if (slot.index == vacant) {
                slot = {hash, size()};
                states.push_back(state);
                return slot.index;
            }
            if (slot.hash == hash && isSame(states[slot.index], state)) return slot.index;
        }
    }

private:
    static constexpr Index vacant = ~Index{0};
    struct Slot {
        std::uint32_t hash = 0;
        Index index = vacant;
    };

    void grow() {
        std::vector<Slot> larger(2 * slots.size());
        for (const Slot& slot : slots) {
            if (slot.index == vacant) continue;
            std::size_t place = slot.hash;
            while (larger[place & (larger.size() - 1)].index != vacant) place++;
            larger[place & (larger.size() - 1)] = slot;
        }
        slots = std::move(larger);
    }

    std::deque<State> states;
    std::vector<Slot> slots = std::vector<Slot>(1024);
};

std::string describe(const Step& step) {
    const auto nameOfNode = [](int node) { return std::string(1, static_cast<char>('A' + node)); };
    std::string text = step.action;
    if (step.command != nobody) text = "#" + std::to_string(step.command + 1) + " " + text;
    if (step.node != nobody) text += " at " + nameOfNode(step.node);
    if (step.key != nobody) text += step.key == 0 ? " (x)" : " (y)";
    return text;
}

class Search {
public:
    explicit Search(const Scenario& scenario) : scenario(scenario), protocol(scenario) {}

    Result run() {
        const bool needsEdges = scenario.extra == Extra::definiteReply;
        states.insert(State{});
        parents.push_back(0);
        for (Index from = 0; from < states.size(); from++) {
            if (states.size() > statesMax) return {Verdict::tooLarge, states.size(), {}};
            for (const Step& step : protocol.stepsFrom(states[from])) {
                const Index to = states.insert(step.state);
                if (needsEdges) edges.emplace_back(from, to);
                if (to < parents.size()) continue;
                parents.push_back(from);
                const Verdict verdict = judge(scenario, step.state);
                if (verdict != Verdict::holds) return failure(verdict, to);
            }
        }
        if (needsEdges) {
            const Index deadEnd = firstDeadEnd();
            if (deadEnd < states.size()) return failure(Verdict::noReply, deadEnd);
        }
        return {Verdict::holds, states.size(), {}};
    }

private:
    // The first state from which no path answers every client, or the number of states.
    Index firstDeadEnd() const {
        std::vector<bool> canAnswer(states.size());
        for (Index index = 0; index < states.size(); index++) {
            canAnswer[index] = isEveryClientAnswered(scenario, states[index]);
        }
        // Most edges lead to later states, so a few backward passes reach the fixed point.
        for (bool hasGrown = true; hasGrown;) {
            hasGrown = false;
            for (auto edge = edges.rbegin(); edge != edges.rend(); ++edge) {
                if (canAnswer[edge->first] || !canAnswer[edge->second]) continue;
                canAnswer[edge->first] = hasGrown = true;
            }
        }
        const auto found = std::find(canAnswer.begin(), canAnswer.end(), false);
        return static_cast<Index>(found - canAnswer.begin());
    }

    Result failure(Verdict verdict, Index last) {
        std::vector<std::string> trace;
        for (Index index = last; index != 0; index = parents[index]) {
            const std::vector<Step>& steps = protocol.stepsFrom(states[parents[index]]);
            const State& state = states[index];
            const auto leadsHere = [&](const Step& step) { return isSame(step.state, state); };
            trace.push_back(describe(*std::find_if(steps.begin(), steps.end(), leadsHere)));
        }
        std::reverse(trace.begin(), trace.end());
        return {verdict, states.size(), trace};
    }

    const Scenario& scenario;
    Protocol protocol;
    StateSet states;
    std::vector<Index> parents;
    std::vector<std::pair<Index, Index>> edges;
};

}  // namespace

Result search(const Scenario& scenario) { return Search(scenario).run(); }

}  // namespace model
