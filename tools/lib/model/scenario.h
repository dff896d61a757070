// What one search runs: the commands, their coordinators and the faults.
#pragma once

#include <cstdint>
#include <vector>

namespace model {

// A bit for each node, key, command or dot.
using Set = uint8_t;

constexpr Set only(int member) { return Set(1 << member); }
constexpr bool contains(Set set, int member) { return set >> member & 1; }
constexpr bool includes(Set set, Set subset) { return (subset & ~set) == 0; }

enum Node { A, B, C, D, E };
enum KeyName { x, y };

// The stages of a move. `joint` stands for both `announced` and `filling`.
enum Stage : uint8_t { seeding, joint, serving, moved };

// The rules that a variant can remove.
enum class Rule {
    none,
    // Ballots
    promisesRefuse,
    mergeOnlyChosen,
    choiceNeedsMajority,
    adoption,
    adoptHighest,
    coordinatorPromises,
    ownProposalBlocks,
    raiseRestartsRound,
    directIsLastPromise,
    directNeedsNoIntent,
    directIncludesCopy,
    readAwaitsOwnIntent,
    readAwaitsPeerIntent,
    restartKeepsPromises,
    restartKeepsIntents,
    // Doubts
    doubtsAreSettled,
    settlementProposes,
    duplicatesAreDropped,
    // Receipts
    retryFindsReceipt,
    firstAttemptFindsReceipt,
    retryAlwaysProposes,
    onlyLastAttemptReplies,
    releaseStaysInHead,
    laterWriteRulesOut,
    // Purge
    purgeNeedsAllReplicas,
    purgeOutlastsMessages,
    purgeAwaitsDoubts,
    purgeRaisesFloor,
    purgeAwaitsTickets,
    // Moves
    jointMajorities,
    stageAwaitsIntents,
    stageRefusesEarlier,
    newcomerIsCompared,
    // Transactions
    prepareNeedsLock,
    readLocksAreConfirmed,
    preparedBlocksWriters,
    preparedBlocksReads,
    commitHasVersion,
    abortWins,
    decisionOutlivesWrites,
    dropRefusesEarlierRounds,
    dropRefusesDirect,
    reconnectRestartsRounds,
};

// A key's value is a set of elements. Each command adds its own, so a reply shows what it has seen.
enum class Operation {
    get,
    set,          // Replaces all elements, and returns nothing.
    update,       // Returns the elements, and adds one.
    pop,          // Returns the elements, and removes them. It writes nothing if there are none.
    transaction,  // Returns the elements of its keys, and adds one to each that it writes.
};

// How a command follows the previous one of its scenario.
enum class Order { concurrent, afterReply, pipelined };

struct Command {
    Operation operation;
    // A transaction has one for x, and may have one for y. A forwarded command has one per attempt.
    std::vector<Node> coordinators;
    Set keys = only(x);  // For a transaction, those that it writes.
    bool isForwarded = false;
    Order order = Order::concurrent;
    Set stages = 0xF;  // Those in which its rounds can begin.
};

// What a scenario has besides its commands.
enum Feature : unsigned {
    fiveReplicas = 1 << 0,
    initialElement = 1 << 1,
    restarts = 1 << 2,
    lateWrites = 1 << 3,       // A record can arrive when no replica holds it any more.
    settlements = 1 << 4,      // Replicas finish their open intents.
    shortDeadlines = 1 << 5,   // A command in doubt is given up at once.
    storedOwnIntent = 1 << 6,  // `wal-sync always`
    purge = 1 << 7,
    move = 1 << 8,  // From {A, B, C} to {A, B, D}.
    decisionRemoval = 1 << 9,
};

struct Scenario {
    std::vector<Command> commands;
    // How many proposals time out, nodes restart and replicas begin a settlement, in total.
    int faults = 0;
    unsigned features = 0;
    Rule removed = Rule::none;

    bool has(Feature feature) const { return features & feature; }
    bool follows(Rule rule) const { return rule != removed; }
    int nodeCount() const { return has(fiveReplicas) ? 5 : has(move) ? 4 : 3; }
};

}  // namespace model
