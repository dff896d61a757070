// One state of the cluster and its commands. States are compared and hashed as bytes, so steps
// reset every field that no later step reads.
#pragma once

#include <type_traits>

#include "scenario.h"

namespace model {

// A causal context: the writes seen, and above them the actors noted for dropped proposals. Values
// are left out, so this is all there is to a copy, and a merge is a union.
using Context = std::uint8_t;

constexpr Context allWrites = only(commandsMax) - 1;
constexpr Context actorNotedFor(int command) { return only(commandsMax + command); }

constexpr std::int8_t nobody = -1;

struct Replica {
    Context copy = 0;
    std::int8_t lock = nobody;
    std::int8_t intent = nobody;
};

// Whose majority a command needs. Without a move it is always the old replicas'.
enum class Stage : std::uint8_t { old, joint, next };

// One command's work on one key.
struct Branch {
    std::int8_t coordinator = nobody;
    Stage stage = Stage::old;
    bool isEvaluated = false;
    Context seen = 0;
    Nodes granted = 0;   // Have granted a lock or answered the read; they may have lost it since.
    Nodes targets = 0;   // May still receive the proposal.
    Nodes accepted = 0;  // Have accepted the proposal or intent, or confirmed the lock.
};

// How far the coordinator, or a transaction's driver, has come.
enum class Phase : std::uint8_t {
    idle,
    collecting,  // Locks, or the answers to a read.
    preparing,   // Intents and confirmations.
    proposing,
    decided,
    abandoned,  // Given up or lost in a crash. Its proposal may still arrive.
};

// What the client's node knows.
enum class Outcome : std::uint8_t { waiting, inquiring, rechecking, unknown, acknowledged, notRun };

// A forwarded write's traces in the replicas' memory, and the answers to its origin's inquiries.
struct Receipt {
    Nodes holders = 0;
    Nodes fenced = 0;
    Nodes restarted = 0;    // Since the origin sent the request.
    Nodes reconnected = 0;  // To the restarted coordinator.
    Nodes answered = 0;
    Nodes answeredAccepted = 0;
};

struct Command {
    Phase phase = Phase::idle;
    Outcome outcome = Outcome::waiting;
    Commands predecessors = 0;  // Acknowledged before this one began.
    Branch branches[keysMax];
    Receipt receipt;
};

struct State {
    Replica replicas[keysMax][nodesMax];
    Command commands[commandsMax];
    Nodes dead = 0;
    bool hasOldStageEnded = false;
    bool hasStreamed = false;

    // All that some replica has stored of a key.
    Context stored(int key) const {
        Context all = 0;
        for (const Replica& replica : replicas[key]) all |= replica.copy;
        return all;
    }
};

static_assert(std::has_unique_object_representations_v<State>);

}  // namespace model
