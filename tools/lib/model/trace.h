// The lines of a counter-example.
#pragma once

#include <string>

#include "protocol.h"

namespace model {

// The step, the replicas after it, and the replies that it has caused.
std::string describe(const Step& step, const State& before, const Protocol& protocol);

}  // namespace model
