// Reads of a majority, without locks. They do not wait for read repair.
#include "protocol.h"

namespace model {

bool Protocol::refusesReads(const Replica& replica) const {
    return replica.prepared && follows(Rule::preparedBlocksReads);
}

// Whether a read must wait at the replica. It waits for the intent that it finds, and no later one.
bool Protocol::awaitsIntent(int task, int node) {
    const Round& round = now.tasks[task].round;
    const Replica& replica = replicaOf(task, node);
    const bool isOver = contains(round.awaited, node) && replica.copy.version >= round.ballot;
    if (!replica.hasIntent() || isOver || !follows(Rule::readAwaitsPeerIntent)) return false;
    if (round.awaited) return true;
    Round& waiting = step("waits for an intent", task, node).tasks[task].round;
    waiting.awaited = only(node);
    waiting.ballot = replica.intent.version;
    return true;
}

// A transaction's write lock refuses reads, so a replica that answers one has ended the lock.
// A direct attempt does not need that.
void Protocol::endWriteLock(State& state, int key, int node) const {
    Set& lock = state.keys[key].replicas[node].lock;
    if (!lock || !follows(Rule::writeLockRefusesReads)) return;
    const Command& holder = commandOf(__builtin_ctz(lock));
    if (contains(holder.keys, key) && !holder.directKeys) lock = 0;
}

void Protocol::beginRead(int task, int stage) {
    const int node = now.tasks[task].node;
    const Replica& own = replicaOf(task, node);
    if (!runs(task, Operation::get) || refusesReads(own)) return;
    if (own.hasIntent() && follows(Rule::readAwaitsOwnIntent)) return;
    State& next = step("reads its own copy", task, node);
    endWriteLock(next, now.tasks[task].key, node);
    Round& round = beginRound(next, task, Phase::reading, stage);
    round.answered = only(node);
    round.shown = own.copy;
}

void Protocol::continueRead(int task) {
    const Task& self = now.tasks[task];
    const Round& round = self.round;
    for (int node = 0; node < nodeCount; node++) {
        const Replica& replica = replicaOf(task, node);
        if (!contains(holders(round.stage) & ~round.answered & ~round.refusing, node)) continue;
        if (refusesReads(replica) || awaitsIntent(task, node)) continue;
        State& next = step("reads a copy", task, node);
        endWriteLock(next, self.key, node);
        Round& read = next.tasks[task].round;
        if (contains(read.awaited, node)) read.awaited = read.ballot = 0;
        read.answered |= only(node);
        read.shown.merge(replica.copy);
        if (!isReadMajority(read.answered, read.stage)) continue;
        if (hasExpired(read.shown, self.node) && follows(Rule::readLocksExpiredKey)) {
            steps.pop_back();  // It fails, and locks the key.
        } else {
            answer(next, task, {Reply::value, shownValue(read.shown, self.node)});
        }
    }
}

}  // namespace model
