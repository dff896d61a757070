// The protocol as a next-state relation.
//
// A step is what one node does on one message. Messages are not stored: a request can take effect
// at any time while its sender could have it in flight, or never, which covers delay, loss and
// resending. A response is recorded at once, and its receiver acts on it at any later time. A
// refusal changes nothing, so it is a step that is not enabled.
#pragma once

#include <vector>

#include "state.h"

namespace model {

struct Step {
    const char* action;
    int command;
    int key;
    int node;
    State state;
};

class Protocol {
public:
    explicit Protocol(const Scenario& scenario) : scenario(scenario) {}

    // The result is valid until the next call.
    const std::vector<Step>& stepsFrom(const State& state);

private:
    // protocol.cc: what all commands share
    State& step(const char* action, int command, int key, int node);
    Nodes members(Stage stage) const;
    bool isMajority(Stage stage, Nodes nodes) const;
    bool isOnMajority(Stage stage, int key, Context context) const;
    bool isVacant(int key, int node) const;
    bool hasEvaluatedOwn(int key, int node) const;
    void begin(State& next, int id) const;
    void forEachStart(int id, int key, void (Protocol::*proceed)(int, int, const Branch&));
    void merge(State& next, int key, int node, Context context) const;
    void release(State& next, int id) const;
    void read(int id, int key, const Branch& branch);
    void lock(int id, int key, const Branch& branch);
    void repair(int id, int key);
    void crash(int node, bool isForGood);

    // proposals.cc
    void runLockRound(int id, int key);
    bool isQueued(int id, int key, int coordinator) const;
    Nodes targetsOf(const Branch& branch) const;
    void deliverProposal(int id, int key, int node);
    Context resentContext(int id, int key) const;
    Nodes decisiveTargets(const Branch& branch) const;
    bool isDecidedByRepair(int id, int key) const;
    void concludeProposal(int id, int key);
    void decide(State& next, int id) const;
    void giveUp(int id, int key);

    // transactions.cc
    void runTransaction(int id);
    void prepare(int id, int key, int node);
    bool isPrepared(int id, int key) const;
    void commit(int id);
    void recover(int id, int key);

    // receipts.cc
    void runOrigin(int id, int key);
    void inquire(int id, int key);
    void recheck(int id, int key);
    bool answersUnknown(int id, int key, int node) const;
    bool isContestPossible(int id, int key, int node) const;
    bool isFenced(int id, int node) const;
    void connect(State& next, int one, int other) const;

    // moves.cc
    bool mayStartIn(Stage stage) const;
    bool holdsBackMove(int id, int key) const;
    void runMove();

    // reduction.cc
    void reduce(State& state) const;
    void startOver(State& state, int id) const;
    bool isDoomed(const State& state, int id) const;
    bool needsMajorityOfLocks(int id, int key) const;
    void reduceAbandoned(State& state, int id) const;
    void reduceReceipt(State& state, int id) const;

    bool follows(Rule rule) const { return scenario.follows(rule); }
    bool allows(Fault fault) const { return scenario.faults.has(fault); }
    bool isAlive(int node) const { return !has(now.dead, node); }
    bool isTransaction(int id) const { return scenario.requests[id].kind == Kind::transaction; }
    const Branch& branchOf(int id, int key) const { return now.commands[id].branches[key]; }
    Context recordOf(int id, int key) const { return branchOf(id, key).seen | only(id); }

    const Scenario& scenario;
    State now;
    std::vector<Step> steps;
};

constexpr int firstOf(unsigned set) { return __builtin_ctz(set); }

// The members of a bit set in ascending order: `for (int node : Each(nodes))`.
class Each {
public:
    explicit Each(unsigned set) : rest(set) {}
    Each begin() const { return *this; }
    Each end() const { return Each(0); }
    int operator*() const { return firstOf(rest); }
    void operator++() { rest &= rest - 1; }
    bool operator!=(Each other) const { return rest != other.rest; }

private:
    unsigned rest;
};

}  // namespace model
