// Which states are treated as one.
#pragma once

#include "protocol.h"

namespace model {

// Whether a round can only fail, and has left nothing but promises. Another path leads to the same
// state without that round.
bool hasFutileRound(const State& state, const Protocol& protocol);

// Removes what can no longer matter, and renumbers the ballots.
void reduce(State& state, const Protocol& protocol);

Ballot highestBallot(const State& state, int key);

}  // namespace model
