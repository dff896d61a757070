// A breadth-first search of all states, so a counter-example is a shortest one.
#pragma once

#include <string>

#include "scenario.h"

namespace model {

struct Result {
    size_t stateCount;
    bool isViolated;
    // Whether some state has the replies of all commands. Otherwise the case proves little.
    bool answersAll;
    std::vector<std::string> trace;
};

Result search(const Scenario& scenario);

}  // namespace model
