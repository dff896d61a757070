#include "cases.h"

namespace model {
namespace {

constexpr Keys x = only(0);
constexpr Keys y = only(1);
constexpr Nodes a = only(0);
constexpr Nodes b = only(1);
constexpr Nodes c = only(2);
constexpr Nodes d = only(3);
constexpr Nodes e = only(4);

Request get(Keys key = x) { return {Kind::get, key, 0}; }
Request set(Keys key = x) { return {Kind::set, key, key}; }
Request update() { return {Kind::update, x, x}; }

// A transaction that reads both keys.
Request writing(Keys written) { return {Kind::transaction, x | y, written}; }

// A transaction that writes x, and another key that no other command uses.
Request writingMore() { return {Kind::transaction, x, x | y}; }

Request forwarded(Request request) {
    request.isForwarded = true;
    return request;
}

Request then(Request request) {
    request.followsPrevious = true;
    return request;
}

const EnumSet<Fault> noFault;
const EnumSet<Fault> lostLocks = {Fault::lostLocks};
const EnumSet<Fault> timeouts = {Fault::lostLocks, Fault::timeouts};
const EnumSet<Fault> restarts = {Fault::lostLocks, Fault::timeouts, Fault::restarts};
const EnumSet<Fault> death = {Fault::death};

class Catalog {
public:
    std::vector<Case> cases;

    // Adds a scenario in which every property holds. The variants that follow refer to it.
    Catalog& holds(const std::string& name, Cluster cluster, std::vector<Request> requests,
                   EnumSet<Fault> faults, Extra extra = Extra::none) {
        base = {name, Verdict::holds, {cluster, std::move(requests), faults, {}, extra}};
        cases.push_back(base);
        return *this;
    }

    Catalog& without(Rule rule, const std::string& name, Verdict expected) {
        cases.push_back({base.name + "/" + name, expected, base.scenario});
        cases.back().scenario.removed = {rule};
        return *this;
    }

    // Adds a scenario that shows where the guarantee ends, with every rule in force.
    void limit(const std::string& name, Verdict expected, const Scenario& scenario) {
        cases.push_back({name, expected, scenario});
    }

private:
    Case base;
};

void addSingleKey(Catalog& catalog) {
    catalog.holds("key/three-writes", Cluster::three, {update(), update(), set()}, restarts);
    catalog.holds("key/writes", Cluster::three, {update(), set()}, restarts)
        .without(Rule::grantShowsCopy, "grant-hides-copy", Verdict::conflict)
        .without(Rule::lockExcludesProposals, "accept-beside-lock", Verdict::conflict)
        .without(Rule::recordHasSeenCopy, "accept-unseen", Verdict::conflict)
        .without(Rule::ownLockOutlastsProposal, "own-lock-lost", Verdict::conflict);
    catalog.holds("key/read", Cluster::three, {update(), set(), get()}, restarts);
    catalog.holds("key/reads", Cluster::three, {set(), get(), get()}, restarts)
        .without(Rule::readRepair, "no-read-repair", Verdict::stale);
    catalog.holds("key/stored", Cluster::three, {update(), update(), set()}, lostLocks,
                  Extra::everyStoredWrite);
    catalog.holds("key/five", Cluster::five, {update().at(a), set().at(e)}, restarts)
        .without(Rule::decideByMajority, "one-acceptance", Verdict::conflict);
    catalog.holds("key/five-stored", Cluster::five, {update(), set()}, noFault,
                  Extra::everyStoredWrite)
        .without(Rule::proposeOnlyForMajority, "propose-anywhere", Verdict::conflict);
}

void addMoves(Catalog& catalog) {
    catalog.holds("move/restarts", Cluster::moving, {update(), set()}, restarts);
    catalog.holds("move/writes", Cluster::moving, {update(), set()}, lostLocks)
        .without(Rule::jointStage, "no-joint-stage", Verdict::conflict)
        .without(Rule::streamToNewReplica, "no-streaming", Verdict::conflict)
        .without(Rule::streamAfterOldStage, "early-streaming", Verdict::conflict)
        .without(Rule::moveWaitsForProposals, "skip-proposals", Verdict::conflict)
        .without(Rule::moveWaitsForLockRounds, "skip-lock-rounds", Verdict::conflict)
        .without(Rule::repairDecidesOnlyIfAnyAcceptanceWould, "any-repair-decides",
                 Verdict::conflict);
    catalog.holds("move/reads", Cluster::moving, {set(), get(), then(get())}, timeouts)
        .without(Rule::moveWaitsForReads, "skip-reads", Verdict::stale);
    catalog.holds("move/transaction", Cluster::moving, {writingMore(), set()}, lostLocks)
        .without(Rule::moveWaitsForIntents, "skip-intents", Verdict::conflict);
    catalog.holds("move/two-keys", Cluster::moving,
                  {writing(y).at(c | d), set(x), then(get(y))}, lostLocks);
}

void addTransactions(Catalog& catalog) {
    catalog.holds("transaction/set", Cluster::three, {writingMore(), set()}, restarts)
        .without(Rule::intentRefusesWrites, "write-beside-intent", Verdict::conflict)
        .without(Rule::intentNeedsLock, "intent-without-lock", Verdict::conflict)
        .without(Rule::intentsOnMajority, "one-intent", Verdict::conflict)
        .without(Rule::intentSurvivesRestart, "intent-in-memory", Verdict::conflict)
        .without(Rule::intentEndsByMerging, "drop-without-merging", Verdict::conflict);
    catalog.holds("transaction/gets", Cluster::three, {writing(x | y), get(x), then(get(y))},
                  restarts)
        .without(Rule::intentRefusesReads, "read-beside-intent", Verdict::stale)
        .without(Rule::intentEndsByMerging, "drop-without-merging", Verdict::stale);
    catalog.holds("transaction/two", Cluster::three, {writing(x | y), writing(x | y)}, restarts,
                  Extra::everyStoredWrite);
    catalog.holds("transaction/audit", Cluster::three, {writing(x | y), writing(0)}, restarts);
    catalog.holds("transaction/skew", Cluster::three, {writing(x), writing(y)}, restarts)
        .without(Rule::confirmReadKeys, "no-confirmation", Verdict::cycle);
    catalog.holds("transaction/set-get", Cluster::three, {writing(y), set(x), then(get(y))},
                  restarts)
        .without(Rule::transactionLockRefusesReads, "read-beside-lock", Verdict::cycle)
        .without(Rule::oneKeyCommitNeedsLock, "commit-without-lock", Verdict::cycle);
    catalog.holds("transaction/read-key", Cluster::three, {set(x), writing(y), then(get(x))},
                  timeouts)
        .without(Rule::repairReadKeys, "no-repair", Verdict::stale);
    catalog.holds("transaction/one-key", Cluster::three, {writing(x), set(x), get(x)}, restarts);
    catalog.holds("transaction/snapshot", Cluster::three, {writing(0), set(x), then(set(y))},
                  restarts);
    catalog.holds("transaction/four", Cluster::three,
                  {writing(x | y), set(x), get(y), then(get(x))}, lostLocks);
}

void addReceipts(Catalog& catalog) {
    const Request pop = forwarded(update());
    catalog.holds("receipt/alone", Cluster::three, {pop}, restarts)
        .without(Rule::inquiryFences, "no-fence", Verdict::twice)
        .without(Rule::retryNeedsEveryFence, "one-fence", Verdict::twice)
        .without(Rule::restartAnswersUnknown, "restart-answers", Verdict::twice)
        .without(Rule::restartRefusesEarlierRequests, "restart-accepts", Verdict::twice);
    catalog.holds("receipt/timeouts", Cluster::three, {pop, update()}, timeouts)
        .without(Rule::droppingNotesActor, "no-fresh-actor", Verdict::conflict)
        .without(Rule::recheckNeedsRecord, "recheck-without-record", Verdict::conflict)
        .without(Rule::recheckAwaitsLock, "recheck-beside-lock", Verdict::conflict);
    catalog.holds("receipt/restarts", Cluster::three, {pop, set()}, restarts)
        .without(Rule::recheckSeesRestart, "restart-unnoticed", Verdict::conflict)
        .without(Rule::recheckAwaitsOwnProposal, "recheck-beside-proposal", Verdict::conflict);
    catalog.holds("receipt/update", Cluster::three, {pop, update()}, restarts);
    catalog.holds("receipt/reads", Cluster::three, {forwarded(set()), get(), then(get())},
                  restarts);
    catalog.holds("receipt/two", Cluster::three, {pop, forwarded(set())}, timeouts);
    catalog.holds("receipt/two-restarts", Cluster::three, {pop.at(a), forwarded(set()).at(c)},
                  restarts);
    catalog.holds("receipt/three", Cluster::three, {pop.at(a), update().at(b), set().at(c)},
                  timeouts);
    catalog.holds("receipt/five", Cluster::five, {pop.at(a), update().at(e)}, {Fault::timeouts});
    catalog.holds("receipt/transaction", Cluster::three, {pop.at(a), writingMore()}, restarts)
        .without(Rule::recheckAwaitsIntent, "recheck-beside-intent", Verdict::conflict);
    catalog.holds("receipt/move", Cluster::moving, {pop.at(a), set().at(d)}, timeouts)
        .without(Rule::requestKeepsStage, "stage-changes", Verdict::twice)
        .without(Rule::laterStageAnswersUnknown, "later-stage-answers", Verdict::conflict)
        .without(Rule::resendChangesOnlyIfAnyAcceptanceDecides, "any-resend-changes",
                 Verdict::conflict);
}

void addDeaths(Catalog& catalog) {
    const Request pop = forwarded(update());
    catalog.holds("death/set", Cluster::three, {pop, set()}, death, Extra::definiteReply)
        .without(Rule::repairDecides, "repair-never-decides", Verdict::noReply)
        .without(Rule::resendCarriesNotedActors, "resend-unchanged", Verdict::noReply);
    catalog.holds("death/two", Cluster::three, {pop, pop}, death, Extra::definiteReply)
        .without(Rule::resendDisplacesOwnRound, "no-displacement", Verdict::noReply);
    catalog.holds("death/forwarded-set", Cluster::three, {pop, forwarded(set())}, death,
                  Extra::definiteReply);
    catalog.holds("death/three", Cluster::three, {pop, update(), set()}, death,
                  Extra::definiteReply);
}

void addLimits(Catalog& catalog) {
    const Extra stored = Extra::everyStoredWrite;
    catalog.limit("limit/unknown-write", Verdict::conflict,
                  {Cluster::three, {update(), update()}, timeouts, {}, stored});
    catalog.limit("limit/unknown-skew", Verdict::cycle,
                  {Cluster::three, {writing(x), writing(y)}, timeouts, {}, stored});
    const std::vector<Request> updates = {update().at(a), update().at(e)};
    catalog.limit("limit/death-of-five", Verdict::noReply,
                  {Cluster::five, updates, death, {}, Extra::definiteReply});
}

}  // namespace

std::vector<Case> allCases() {
    Catalog catalog;
    addSingleKey(catalog);
    addMoves(catalog);
    addTransactions(catalog);
    addReceipts(catalog);
    addDeaths(catalog);
    addLimits(catalog);
    return catalog.cases;
}

}  // namespace model
