// What patches must keep besides the guarantee, which a replica that cannot merge does not break.
#pragma once

#include "protocol.h"

namespace model {

// Whether every majority can rebuild each acknowledged update from its own copies and intents.
bool majoritiesHoldWrites(const State& state, const Protocol& protocol);

}  // namespace model
