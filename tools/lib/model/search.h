// Breadth-first search of every reachable state, so counter-examples are as short as possible.
#pragma once

#include <string>

#include "properties.h"

namespace model {

struct Result {
    Verdict verdict;
    std::size_t stateCount;
    std::vector<std::string> trace;  // Leads to the state that violates a property.
};

Result search(const Scenario& scenario);

}  // namespace model
