// One state of the cluster. It consists of bytes without padding, and is hashed as such.
#pragma once

#include <algorithm>

#include "scenario.h"

namespace model {

constexpr int keysMax = 2, nodesMax = 5, commandsMax = 4, tasksMax = 6, ticketsMax = 2;
constexpr int straysMax = 3;

// Only the order of a key's ballots matters. They are 2, 4, 6 and so on, and a new one is odd.
using Ballot = uint8_t;

// A task's dot is its index. These three belong to no task that writes.
constexpr int expiryDot = 5, initialDot = 6, repeatedDot = 7;

// A set of elements: one for each command, and these two.
using Value = uint8_t;
constexpr int initialValue = 4, repeatedValue = 5;

struct Reply {
    enum Kind : uint8_t { none, value, ruledOut, unknown } kind;
    Value elements;
};

// A key's CRDT, with the version and the receipts of its head. A ticket is its command's index.
struct Record {
    Ballot version;
    Set context;
    Set live;
    Set base;  // For a patch, the context that a copy needs to merge it.
    uint8_t releasedBelow;
    Reply receipts[ticketsMax];

    bool holdsBaseOf(const Record& other) const { return includes(context, other.base); }

    void merge(const Record& other) {
        if (!holdsBaseOf(other)) return;
        const Set kept = (live & other.live) | (live & ~other.context) | (other.live & ~context);
        const Set seen = context | other.context;
        if (other.version > version) *this = other;
        live = kept;
        context = seen;
        base = 0;
    }

    bool covers(const Record& other) const {
        return version >= other.version && includes(context, other.context);
    }

    bool equals(const Record& other) const { return covers(other) && other.covers(*this); }
};

struct Replica {
    Record copy;
    Record intent;  // Its version is its ballot, or 0 if no intent is open.
    uint8_t intentStage;
    Ballot promise;  // The key's promise or the floor, whichever is higher.
    Set lock;        // The transaction's branch that has the lock, if any.
    Set prepared;    // The branch whose intent is stored here, if any.
    bool remembersDrop;

    bool hasIntent() const { return intent.version != 0; }
    Ballot highest() const { return std::max(promise, copy.version); }

    void dropIntent() {
        intent = {};
        intentStage = 0;
    }

    void merge(Record record) {
        copy.merge(record);
        if (intent.version <= copy.version) dropIntent();
    }
};

struct Key {
    Replica replicas[nodesMax];
    // The last copy that a merge has replaced, or the last chosen patch, while a replica lacks it.
    Record late;
};

struct Proposal {
    Record record;  // Its version is the proposal's ballot.
    Ballot base;
    bool isDirect;
    uint8_t stage;
    uint8_t key;
    Set targets;
    Set refusing;  // As in its round, if it is direct.
};

enum class Phase : uint8_t { unsent, ready, reading, locking, proposing, holding, ended };
enum class Purpose : uint8_t { command, adoption, settlement };

// What a task forgets when it starts again.
struct Round {
    uint8_t stage;
    Ballot ballot;   // For a read, that of the intent for which it waits.
    Set answered;    // The replicas that have granted their lock or shown their copy.
    Set awaited;     // The replica at which a read waits.
    Set refusing;    // The replicas that have dropped a transaction's intent since it began.
    Set accepted;    // The replicas that have accepted its proposal, or prepared its branch.
    Record shown;    // The merged copies. For a branch that holds its locks, its private copy.
    Record intent;   // The highest that a grant has shown. For a direct branch, its base.
    Purpose purpose;
    Proposal proposal;
};

// A coordinator's work on one key: an attempt of a command, a branch, or a replica's settlement.
struct Task {
    Phase phase;
    uint8_t node;
    uint8_t key;
    bool isInDoubt;
    Reply reply;  // What it replies if its proposal is chosen.
    Round round;

    bool isInRound() const { return phase > Phase::ready && phase < Phase::ended; }
};

// What a client knows of its command. One with an unknown outcome stays pending.
struct Observation {
    enum Status : uint8_t { unsent, pending, answered, failed } status;
    Set after;  // The commands that were answered before it was sent.
    Value replies[keysMax];
};

enum class Decision : uint8_t { none, commit, abort, removed };

struct State {
    Key keys[keysMax];
    Task tasks[tasksMax];
    Proposal strays[straysMax];  // Still on their way, although their rounds have ended.
    Observation history[commandsMax];
    uint8_t lastAttempt[ticketsMax];
    Decision decisions[commandsMax];
    uint8_t faults;
    uint8_t stage;
    Set pastExpiry;  // The nodes whose clocks have reached x's expiry time.
    bool isPurging;
    Ballot tombstone;  // The version that the purge deletes.
};

static_assert(std::has_unique_object_representations_v<State>);

}  // namespace model
