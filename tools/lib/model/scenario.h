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

// The rules that a variant can remove, each with the injected bug that removes it from the server.
enum class Rule {
    none,
    // Ballots
    promisesRefuse,           // ignoresPromises
    mergeOnlyChosen,          // mergesOnAcceptance
    choiceNeedsMajority,      // choosesByOneAcceptance
    learningNeedsMajority,    // learnsFromMinority
    adoption,                 // skipsAdoption
    adoptHighest,             // adoptsLowest
    coordinatorPromises,      // coordinatorSkipsPromise
    ownProposalBlocks,        // acceptsBesideOwnProposal
    raiseRestartsRound,       // keepsStaleGrants
    directIsLastPromise,      // proposesWithoutLocks
    directNeedsNoIntent,      // directBesideIntent
    directIncludesCopy,       // acceptsUnseenCopy
    readAwaitsOwnIntent,      // readsPassIntents
    readAwaitsPeerIntent,     // readsPassIntents
    restartKeepsPromises,     // forgetsPromises
    restartKeepsIntents,      // forgetsAcceptances
    // Doubts
    doubtsAreSettled,         // repeatsDoubtfulProposals
    settlementProposes,       // retryRepliesAtOnce
    duplicatesAreDropped,     // acceptsDuplicateProposals
    // Receipts
    retryFindsReceipt,        // keepsNoReceipts
    firstAttemptFindsReceipt, // firstAttemptIgnoresReceipt
    retryAlwaysProposes,      // retryRepliesAtOnce
    onlyLastAttemptReplies,   // takesEarlierAttemptsReply
    releaseStaysInHead,       // ignoresReleases
    laterWriteRulesOut,       // retryOvertakesWrite
    // Purge
    purgeNeedsAllReplicas,    // purgesByMajority
    purgeOutlastsMessages,    // purgesAtOnce
    purgeAwaitsDoubts,        // purgesDoubtfulKeys
    purgeRaisesFloor,         // purgeForgetsVersion
    purgeAwaitsTickets,       // purgesReceipts
    // Moves
    jointMajorities,          // majorityOfOneSet
    stageAwaitsIntents,       // movesPastIntents
    stageRefusesEarlier,      // takesOldStage
    newcomerIsCompared,       // believesNewcomers
    // Transactions
    prepareNeedsLock,         // storesIntentsWithoutLocks
    readLocksAreConfirmed,    // skipsLockConfirmation
    preparedBlocksWriters,    // dropsIntents
    preparedBlocksReads,      // readsPassTransactions
    commitHasVersion,         // commitsWithoutVersion
    abortWins,                // commitsAfterAbort
    decisionOutlivesWrites,   // forgetsDecisionEarly
    writeLockRefusesReads,    // readsPassWriteLocks
    // Dropped intents
    dropRefusesEarlierRounds, // locksAfterDrop
    dropRefusesDirect,        // directAfterDrop
    dropRefusesBranches,      // directAfterDrop
    dropLastsUntilSettled,    // forgetsDrops
    settlementFollowsDrop,    // earlyRoundEndsDrop
    reconnectRestartsRounds,  // keepsRoundsAfterRestart
    // Direct attempts
    beginNeedsNoIntent,       // preparesBesideIntent
    coordinatorComparesBase,  // directIgnoresOwnCopy
    peerComparesBase,         // locksDifferingCopy
    prepareNeedsNoIntent,     // preparesBesideIntent
    prepareNeedsNoProposal,   // preparesBesideIntent
    prepareIsPromise,         // preparesBelowPromise
    directReadsGetIntents,    // directReadsGetNoIntent
    lockedReadsGetIntents,    // directReadsGetNoIntent
    emptyIntentsAreDurable,   // directReadsGetNoIntent
    checksFollowAllBegins,    // skipsLockConfirmation
    // Patches
    acceptorHoldsBase,        // acceptsWithoutBase
    adopterHoldsBase,         // adoptsWithoutBase
    // Expiry
    readLocksExpiredKey,      // showsUnrecordedExpiry
    expiryIsChosen,           // showsUnrecordedExpiry
    preparesPrecedeExpiry,    // preparesPastExpiry
};

// A key's value is a set of elements. Each command adds its own, so a reply shows what it has seen.
enum class Operation {
    get,
    set,          // Replaces all elements, and returns nothing.
    update,       // Returns the elements, and adds one.
    pop,          // Returns the elements, and removes them. It writes nothing if there are none.
    transaction,  // Returns the elements of its keys, and adds one to each that it writes.
    persist,      // Returns the elements, and removes the expiry time if there is one.
    expiry,       // No client's command: the moment at which x expires, unless it was persisted.
};

// If a scenario has an expiry, it is this command. Its element shows that x has an expiry time.
constexpr int expiryCommand = 0;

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
    Set directKeys = 0;  // Those whose branches begin without a round.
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
    dropSettlements = 1 << 10,  // A replica settles a key whose intent it has dropped.
    patches = 1 << 11,
    clockSkew = 1 << 12,       // Each node reaches the expiry time in a step of its own.
    refusalByClock = 1 << 13,  // At the expiry time, all reads and proposals in flight fail.
};

struct Scenario {
    std::vector<Command> commands;
    // How many proposals time out, nodes restart and replicas begin a settlement, in total.
    int faults = 0;
    unsigned features = 0;
    Rule removed = Rule::none;

    bool has(Feature feature) const { return features & feature; }
    bool follows(Rule rule) const { return rule != removed; }
    bool hasExpiry() const { return commands[expiryCommand].operation == Operation::expiry; }
    int nodeCount() const { return has(fiveReplicas) ? 5 : has(move) ? 4 : 3; }
};

}  // namespace model
