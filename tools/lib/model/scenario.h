// What one search explores: a cluster, a few commands, the faults allowed and the rules in force.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <vector>

namespace model {

constexpr int nodesMax = 5;
constexpr int keysMax = 2;
constexpr int commandsMax = 4;

// Bit sets. A write is named by its command, so a set of commands is also a set of writes.
using Nodes = std::uint8_t;
using Keys = std::uint8_t;
using Commands = std::uint8_t;

constexpr std::uint8_t only(int member) { return static_cast<std::uint8_t>(1 << member); }
constexpr bool has(unsigned set, int member) { return (set >> member & 1) != 0; }
constexpr bool includes(unsigned set, unsigned subset) { return (subset & ~set) == 0; }
constexpr int count(unsigned set) { return __builtin_popcount(set); }

template <typename Member>
class EnumSet {
public:
    EnumSet(std::initializer_list<Member> members = {}) {
        for (Member member : members) bits |= mask(member);
    }
    bool has(Member member) const { return (bits & mask(member)) != 0; }

private:
    static std::uint64_t mask(Member member) { return 1ULL << static_cast<int>(member); }
    std::uint64_t bits = 0;
};

// The rules that a scenario can remove, to show that each is needed.
enum class Rule {
    // Proposals
    grantShowsCopy,
    lockExcludesProposals,
    recordHasSeenCopy,
    ownLockOutlastsProposal,
    proposeOnlyForMajority,
    decideByMajority,
    repairDecides,
    repairDecidesOnlyIfAnyAcceptanceWould,
    resendDisplacesOwnRound,
    readRepair,
    // Moves
    jointStage,
    streamToNewReplica,
    streamAfterOldStage,
    moveWaitsForProposals,
    moveWaitsForLockRounds,
    moveWaitsForReads,
    moveWaitsForIntents,
    // Transactions
    transactionLockRefusesReads,
    intentRefusesReads,
    intentRefusesWrites,
    intentNeedsLock,
    intentsOnMajority,
    intentSurvivesRestart,
    intentEndsByMerging,
    confirmReadKeys,
    repairReadKeys,
    oneKeyCommitNeedsLock,
    // Receipts
    inquiryFences,
    retryNeedsEveryFence,
    restartAnswersUnknown,
    restartRefusesEarlierRequests,
    droppingNotesActor,
    resendCarriesNotedActors,
    resendChangesOnlyIfAnyAcceptanceDecides,
    recheckSeesRestart,
    recheckNeedsRecord,
    recheckAwaitsLock,
    recheckAwaitsOwnProposal,
    recheckAwaitsIntent,
    requestKeepsStage,
    laterStageAnswersUnknown,
};

// Messages are delayed and lost, and copies are repaired, in every scenario.
enum class Fault {
    lostLocks,  // Any lock ends, unless its own replica has evaluated under it.
    timeouts,   // A coordinator gives up, or an origin stops waiting for it.
    restarts,   // Nodes lose all but their copies and intents, any number of times.
    death,      // One node stops for good.
};

enum class Cluster {
    three,
    five,
    moving,  // From {A, B, C} to {A, B, D}.
};

enum class Kind { get, set, update, transaction };

struct Request {
    Kind kind;
    Keys keys;
    Keys written;
    bool isForwarded = false;
    Nodes coordinators = 0xFF;
    bool followsPrevious = false;

    Request at(Nodes nodes) const {
        Request request = *this;
        request.coordinators = nodes;
        return request;
    }
};

// What is checked besides the guarantees for acknowledged commands.
enum class Extra {
    none,
    everyStoredWrite,  // They also hold for writes that were never acknowledged.
    definiteReply,     // From every state, a reply to each surviving client is reachable.
};

struct Scenario {
    Cluster cluster;
    std::vector<Request> requests;
    EnumSet<Fault> faults;
    EnumSet<Rule> removed = {};
    Extra extra = Extra::none;

    bool follows(Rule rule) const { return !removed.has(rule); }
    int commandCount() const { return static_cast<int>(requests.size()); }
    int nodeCount() const {
        return cluster == Cluster::three ? 3 : cluster == Cluster::moving ? 4 : 5;
    }
};

}  // namespace model
