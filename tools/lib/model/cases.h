// The scenarios that `tools/soak model` searches, each with the result that it must have.
#pragma once

#include <string>

#include "properties.h"

namespace model {

struct Case {
    std::string name;
    Verdict expected;
    Scenario scenario;
};

std::vector<Case> allCases();

}  // namespace model
