#include "cases.h"

namespace model {
namespace {

constexpr Set both = only(x) | only(y);

Command get(Node node, KeyName key = x) { return {Operation::get, {node}, only(key)}; }
Command set(Node node, KeyName key = x) { return {Operation::set, {node}, only(key)}; }
Command update(Node node, KeyName key = x) { return {Operation::update, {node}, only(key)}; }
Command pop(Node node) { return {Operation::pop, {node}}; }
Command persist(Node node) { return {Operation::persist, {node}}; }
Command expiry() { return {Operation::expiry, {}}; }

// It reads both keys, through these coordinators.
Command transaction(Set written, Node ofX, Node ofY) {
    return {Operation::transaction, {ofX, ofY}, written};
}

// Only its branch on x is modelled.
Command transaction(Node node) { return {Operation::transaction, {node}}; }

// The same, and it only reads.
Command reader(Node node) { return {Operation::transaction, {node}, 0}; }

// The branches of these keys begin without a round. An update stands for a transaction on one key.
Command direct(Command command, Set keys = both) {
    command.directKeys = keys;
    return command;
}

Command forwarded(Command command, std::vector<Node> retries = {}) {
    command.isForwarded = true;
    command.coordinators.insert(command.coordinators.end(), retries.begin(), retries.end());
    return command;
}

Command then(Command command, Order order = Order::afterReply) {
    command.order = order;
    return command;
}

Command during(Stage stage, Command command) {
    command.stages = only(stage);
    return command;
}

struct Variant {
    const char* name;
    Rule removed;
};

#define WITHOUT(rule) Variant{#rule, Rule::rule}

// Adds a case that keeps the guarantee, and variants of it that do not.
void add(std::vector<Case>& cases, const std::string& name, Scenario scenario,
         std::vector<Variant> variants = {}) {
    cases.push_back({name, scenario, false});
    for (const Variant& variant : variants) {
        scenario.removed = variant.removed;
        cases.push_back({name + "/without-" + variant.name, scenario, true});
    }
}

void addKeyCases(std::vector<Case>& cases) {
    add(cases, "key/updates", {{update(A), update(B)}, 2, restarts},
        {WITHOUT(promisesRefuse), WITHOUT(mergeOnlyChosen), WITHOUT(adoption),
         WITHOUT(adoptHighest), WITHOUT(coordinatorPromises), WITHOUT(ownProposalBlocks),
         WITHOUT(directNeedsNoIntent), WITHOUT(directIncludesCopy), WITHOUT(restartKeepsPromises),
         WITHOUT(restartKeepsIntents), WITHOUT(doubtsAreSettled), WITHOUT(settlementProposes),
         WITHOUT(duplicatesAreDropped), WITHOUT(learningNeedsMajority)});
    add(cases, "key/settlements", {{update(A), update(B)}, 2, lateWrites | settlements});
    add(cases, "key/one-coordinator", {{update(A), update(A)}, 2, restarts});
    add(cases, "key/durable", {{update(A), update(B)}, 2, restarts | storedOwnIntent});
    add(cases, "key/three", {{update(A), set(B), pop(C)}, 1});
    add(cases, "key/read", {{update(A), set(B), get(C)}, 1},
        {WITHOUT(readAwaitsOwnIntent), WITHOUT(readAwaitsPeerIntent)});
    add(cases, "five/updates", {{update(A), update(E)}, 1, fiveReplicas | shortDeadlines},
        {WITHOUT(choiceNeedsMajority), WITHOUT(raiseRestartsRound)});
    add(cases, "five/doubt", {{update(A), then(update(E))}, 1, fiveReplicas},
        {WITHOUT(directIsLastPromise)});
    add(cases, "five/set", {{update(A), set(E)}, 0, fiveReplicas});
    add(cases, "five/read", {{update(A), get(E)}, 1, fiveReplicas | shortDeadlines});
}

void addReceiptCases(std::vector<Case>& cases) {
    const Command retriedPop = forwarded(pop(A), {B});
    add(cases, "receipt/pop", {{retriedPop}, 3, initialElement | restarts},
        {WITHOUT(retryFindsReceipt)});
    add(cases, "receipt/retries", {{forwarded(pop(A), {B, C})}, 1, initialElement});
    add(cases, "receipt/empty", {{retriedPop, update(C)}, 1, restarts},
        {WITHOUT(firstAttemptFindsReceipt), WITHOUT(retryAlwaysProposes),
         WITHOUT(onlyLastAttemptReplies)});
    add(cases, "receipt/release",
        {{retriedPop, then(forwarded(update(C), {A}))}, 1, initialElement},
        {WITHOUT(releaseStaysInHead)});
    add(cases, "receipt/pipeline",
        {{retriedPop, then(forwarded(update(A)), Order::pipelined)}, 1, initialElement},
        {WITHOUT(laterWriteRulesOut)});
}

void addPurgeCases(std::vector<Case>& cases) {
    constexpr unsigned purging = initialElement | purge;
    add(cases, "purge/update", {{pop(A), update(B)}, 2, purging},
        {WITHOUT(purgeNeedsAllReplicas), WITHOUT(purgeAwaitsDoubts)});
    add(cases, "purge/read", {{pop(A), update(B), get(C)}, 1, purging | shortDeadlines},
        {WITHOUT(purgeOutlastsMessages)});
    add(cases, "purge/retry", {{forwarded(pop(A), {C}), update(B)}, 1, purging},
        {WITHOUT(purgeAwaitsTickets)});
    add(cases, "purge/moved", {{pop(A), then(update(B))}, 0, purging | move},
        {WITHOUT(purgeRaisesFloor)});
}

void addMoveCases(std::vector<Case>& cases) {
    add(cases, "move/updates", {{update(C), update(D)}, 1, move | shortDeadlines},
        {WITHOUT(jointMajorities), WITHOUT(newcomerIsCompared)});
    add(cases, "move/staying", {{update(A), update(B)}, 0, move});
    add(cases, "move/doubt", {{update(A)}, 2, move});
    add(cases, "move/read", {{update(C), get(D)}, 1, move | shortDeadlines});
    add(cases, "move/across",
        {{during(seeding, update(C)), during(moved, update(D)), then(during(moved, get(A)))}, 1,
         move | shortDeadlines},
        {WITHOUT(stageAwaitsIntents), WITHOUT(stageRefusesEarlier)});
    add(cases, "move/retry", {{forwarded(pop(C), {D})}, 0, initialElement | move});
}

void addTransactionCases(std::vector<Case>& cases) {
    constexpr unsigned removal = decisionRemoval;
    add(cases, "transaction/update", {{transaction(A), update(B)}, 2, restarts | removal},
        {WITHOUT(prepareNeedsLock), WITHOUT(preparedBlocksWriters), WITHOUT(commitHasVersion),
         WITHOUT(abortWins), WITHOUT(dropRefusesDirect)});
    add(cases, "transaction/two", {{transaction(A), transaction(B), get(C)}, 0, removal});
    add(cases, "transaction/reads",
        {{transaction(both, A, A), get(B, y), then(get(C, x))}, 0, decisionRemoval},
        {WITHOUT(preparedBlocksReads), WITHOUT(decisionOutlivesWrites),
         WITHOUT(dropRefusesEarlierRounds)});
    add(cases, "transaction/restart",
        {{transaction(both, A, A), get(B, y), then(get(C, x))}, 1, restarts | removal},
        {WITHOUT(reconnectRestartsRounds)});
    add(cases, "transaction/skew", {{transaction(only(x), A, A), transaction(only(y), B, B)}},
        {WITHOUT(readLocksAreConfirmed)});
    add(cases, "transaction/read-key", {{transaction(only(y), A, A), update(B)}, 1});
    add(cases, "transaction/read-lock",
        {{transaction(only(y), A, A), update(B), then(get(C, y))}},
        {WITHOUT(writeLockRefusesReads)});
    add(cases, "transaction/retry",
        {{forwarded(pop(A), {B}), transaction(C)}, 0, initialElement | removal});
    add(cases, "transaction/five", {{transaction(A), set(E)}, 0, fiveReplicas | removal});
    add(cases, "transaction/move", {{transaction(C), update(D)}, 0, move | removal});
    add(cases, "transaction/purge",
        {{pop(A), transaction(B)}, 2, initialElement | purge | removal});
}

void addDirectCases(std::vector<Case>& cases) {
    constexpr unsigned removal = decisionRemoval;
    const Command atA = direct(transaction(A)), atB = direct(transaction(B));
    add(cases, "direct/update", {{atA, update(B)}, 2, restarts | removal},
        {WITHOUT(beginNeedsNoIntent), WITHOUT(prepareNeedsLock), WITHOUT(peerComparesBase),
         WITHOUT(prepareNeedsNoIntent), WITHOUT(prepareNeedsNoProposal),
         WITHOUT(prepareIsPromise)});
    add(cases, "direct/two", {{atA, atB}, 2, restarts | removal},
        {WITHOUT(dropRefusesBranches), WITHOUT(coordinatorComparesBase),
         WITHOUT(reconnectRestartsRounds)});
    add(cases, "direct/three", {{atA, atB, update(C)}, 1, removal});
    add(cases, "direct/locked", {{atA, transaction(B), get(C)}, 1, restarts | removal});
    add(cases, "direct/reads",
        {{direct(transaction(both, A, A)), get(B, y), then(get(C, x))}, 1, restarts | removal});
    add(cases, "direct/one-key", {{atA, direct(update(B))}, 2, restarts | removal},
        {WITHOUT(prepareNeedsLock), WITHOUT(coordinatorComparesBase)});
    add(cases, "direct/skew",
        {{direct(transaction(only(x), A, A)), direct(transaction(only(y), B, B))}},
        {WITHOUT(directReadsGetIntents)});
    add(cases, "direct/read-key",
        {{direct(transaction(only(y), A, A)), update(B), then(get(C, y))}, 1,
         restarts | shortDeadlines},
        {WITHOUT(emptyIntentsAreDurable)});
    add(cases, "direct/mixed",
        {{direct(transaction(only(y), A, A), only(y)), update(B), then(get(C, y))}},
        {WITHOUT(lockedReadsGetIntents)});
    add(cases, "direct/check", {{direct(transaction(both, A, A)), direct(transaction(0, B, B))}},
        {WITHOUT(checksFollowAllBegins), WITHOUT(peerComparesBase), WITHOUT(preparedBlocksReads)});
    add(cases, "direct/check-updates",
        {{update(A), then(update(A, y)), direct(transaction(0, B, C))}},
        {WITHOUT(prepareNeedsLock), WITHOUT(readAwaitsPeerIntent)});
    add(cases, "direct/check-mixed",
        {{direct(transaction(both, A, A)), direct(transaction(0, B, B), only(y))}});
    add(cases, "direct/check-restart", {{atA, direct(reader(B))}, 1, restarts | removal},
        {WITHOUT(dropRefusesBranches), WITHOUT(coordinatorComparesBase)});
    add(cases, "direct/retry",
        {{forwarded(pop(A), {B}), direct(transaction(C))}, 1, initialElement | removal});
    add(cases, "direct/five-update", {{atA, update(E)}, 1, fiveReplicas | shortDeadlines});
    add(cases, "direct/five-two",
        {{atA, direct(transaction(E))}, 1, fiveReplicas | restarts | removal});
    add(cases, "direct/move", {{direct(transaction(C)), update(D)}, 0, move | removal});
    add(cases, "direct/purge", {{pop(A), atB}, 2, initialElement | purge | removal});
}

void addDropCases(std::vector<Case>& cases) {
    constexpr unsigned settling = decisionRemoval | dropSettlements;
    const Command dropped = direct(transaction(A));
    add(cases, "drop/read", {{dropped, get(B)}, 1, settling | restarts},
        {WITHOUT(dropLastsUntilSettled), WITHOUT(settlementFollowsDrop)});
    add(cases, "drop/update", {{dropped, update(B)}, 1, settling},
        {WITHOUT(dropLastsUntilSettled)});
    add(cases, "drop/direct", {{dropped, direct(transaction(B))}, 1, settling | restarts},
        {WITHOUT(dropLastsUntilSettled)});
    add(cases, "drop/locked", {{transaction(A), transaction(B)}, 0, settling});
}

void addPatchCases(std::vector<Case>& cases) {
    add(cases, "patch/updates", {{update(A), update(B)}, 2, patches | restarts});
    add(cases, "patch/chain", {{update(A), then(update(A)), then(update(A))}, 1, patches},
        {WITHOUT(acceptorHoldsBase)});
    add(cases, "patch/adoption", {{update(A), then(update(A)), get(B)}, 1, patches},
        {WITHOUT(adopterHoldsBase)});
}

void addExpiryCases(std::vector<Case>& cases) {
    const std::vector<Command> reads = {expiry(), persist(A), get(B), then(get(C))};
    add(cases, "expiry/read", {reads, 1, initialElement},
        {WITHOUT(readLocksExpiredKey), WITHOUT(expiryIsChosen)});
    add(cases, "expiry/refusal",
        {{expiry(), persist(A), get(B)}, 0, initialElement | refusalByClock},
        {WITHOUT(readLocksExpiredKey)});
    add(cases, "expiry/skew", {{expiry(), persist(A), get(B)}, 1, initialElement | clockSkew});
    add(cases, "expiry/update", {{expiry(), persist(A), update(B)}, 1, initialElement | restarts});
    add(cases, "expiry/check", {{expiry(), persist(A), direct(reader(B))}, 1, initialElement},
        {WITHOUT(expiryIsChosen)});
    add(cases, "expiry/transaction",
        {{expiry(), direct(transaction(only(y), A, A)), get(B, y)}, 0, initialElement},
        {WITHOUT(preparesPrecedeExpiry)});
}

}  // namespace

std::vector<Case> allCases() {
    std::vector<Case> cases;
    addKeyCases(cases);
    addReceiptCases(cases);
    addPurgeCases(cases);
    addMoveCases(cases);
    addTransactionCases(cases);
    addDirectCases(cases);
    addDropCases(cases);
    addPatchCases(cases);
    addExpiryCases(cases);
    return cases;
}

}  // namespace model
