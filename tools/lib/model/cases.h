// The cases that a run searches.
#pragma once

#include <string>

#include "scenario.h"

namespace model {

struct Case {
    std::string name;
    Scenario scenario;
    bool expectsViolation;
};

std::vector<Case> allCases();

}  // namespace model
