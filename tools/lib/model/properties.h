// What must be true of the protocol.
#pragma once

#include "state.h"

namespace model {

enum class Verdict {
    holds,
    conflict,  // Of two writes of a key, neither has seen the other.
    stale,     // A command lacks what was shown or acknowledged before it began.
    cycle,     // No serial order agrees with what the commands saw and with real time.
    twice,     // A command that was forwarded again is stored.
    noReply,   // A surviving client can no longer get a definite reply.
    tooLarge,  // The search was cut short.
};

const char* nameOf(Verdict verdict);

// The first invariant that the state violates.
Verdict judge(const Scenario& scenario, const State& state);

// Whether every client that is owed a definite reply has one.
bool isEveryClientAnswered(const Scenario& scenario, const State& state);

}  // namespace model
