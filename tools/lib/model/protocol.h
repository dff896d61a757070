// The steps that can follow a state. docs/internals/ballots.md describes the protocol.
//
// A request and its effect on the round are one step, and acting on the responses is a later one.
// A message is lost or refused if its step is never taken.
#pragma once

#include <utility>

#include "state.h"

namespace model {

struct Step {
    const char* action;
    int task;  // Or -1.
    int node;  // Or -1.
    State state;
};

// What a task is for. The last task is the replicas' settlement, and has no command.
struct Role {
    int command;
    int attempt;
};

class Protocol {
public:
    explicit Protocol(const Scenario& scenario);

    const Scenario& scenario;
    const int nodeCount;
    int keyCount = 1;
    std::vector<Role> roles;

    const State& initial() const { return first; }
    // Valid until the next call.
    std::vector<Step>& stepsFrom(const State& state);

    // moves.cc
    bool isMajority(Set nodes, int stage) const;
    bool isReadMajority(Set nodes, int stage) const;
    Set holders(int stage) const;
    int oldestStage(const State& state) const;

    // proposals.cc
    Value valueOf(const Record& record) const;

    // direct.cc
    bool isDirect(int task) const;

private:
    State first{};
    State now{};
    std::vector<Step> steps;

    // protocol.cc
    State& step(const char* action, int task, int node);
    bool follows(Rule rule) const { return scenario.follows(rule); }
    bool isSettler(int task) const { return roles[task].command < 0; }
    const Command& commandOf(int task) const { return scenario.commands[roles[task].command]; }
    bool runs(int task, Operation operation) const;
    const Replica& replicaOf(int task, int node) const;
    bool mayBegin(int task) const;
    void send(State& state, int command) const;
    Round& beginRound(State& state, int task, Phase phase, int stage) const;
    void endRound(State& state, int task, Phase phase) const;
    void answer(State& state, int task, Reply reply) const;
    void merge(State& state, int key, int node, const Record& record) const;
    void repair(int key, int node);
    void restart(int node);

    // locks.cc
    std::vector<Ballot> ballotsAbove(Ballot least, int key) const;
    bool isProposing(int key, int node) const;
    bool isBlocked(int key, int node) const;
    void beginLocking(int task, int stage);
    void continueLocking(int task);
    void grant(State& state, int task, int node) const;
    void learn(int task);
    void open(int task);
    void beginSettlement(int task);

    // reads.cc
    bool refusesReads(const Replica& replica) const;
    bool awaitsIntent(int task, int node);
    void endWriteLock(State& state, int key, int node) const;
    void beginRead(int task, int stage);
    void continueRead(int task);

    // proposals.cc
    bool changes(int task, const Record& record) const;
    bool apply(int task, Record& record) const;
    void evaluate(State& state, int task) const;
    void propose(State& state, int task, Purpose purpose, Record record) const;
    Set targetsOf(const Task& task) const;
    void proposeDirectly(int task, int stage);
    State* accept(const Proposal& proposal, const char* action, int task, int node);
    void continueProposal(int task);
    void choose(int task);

    // doubts.cc
    void leaveStray(State& state, const Proposal& proposal) const;
    void abandon(int task);
    void resolveDoubt(State& state, int task, const Record& settled) const;
    void deliverStrays();

    // receipts.cc
    bool isRetry(int task) const;
    Reply findReceipt(int ticket, const Record& record) const;
    void addReceipt(int ticket, Reply reply, Record& record) const;
    void evaluateForwarded(State& state, int task, Record record) const;

    // purge.cc
    void beginPurge();
    void continuePurge();

    // moves.cc
    void advanceMove();

    // transactions.cc
    std::pair<int, int> branchesOf(int command) const;
    bool writes(int branch) const;
    bool getsIntent(int branch) const;
    void beginBranch(State& state, int branch, Record record) const;
    void continueTransaction(int command);
    void prepare(int branch);
    void finish(int branch, Decision decision);

    // direct.cc
    bool onlyChecks(int command) const;
    void beginDirectly(int task, int stage);
    bool keepsBase(int branch) const;
    bool mayAsk(int branch, int node) const;
    void prepareDirectly(int branch);
    void checkBase(int branch);
    void commitAlone(int task);

    // drops.cc
    void rememberDrop(State& state, int key, int node) const;
    void forgetDrop(State& state, int key, int node) const;
    void loseDrops(State& state, int node) const;
    void continueDrop(int key, int node);

    // expiry.cc
    bool hasExpired(const Record& record, int node) const;
    Value shownValue(const Record& record, int node) const;
    bool hasOutlivedKey(int command) const;
    void passTime();
    void refuseByClock(State& state) const;
};

}  // namespace model
