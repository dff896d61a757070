// Reads of a majority, without locks. They do not wait for read repair.
#include "protocol.h"

namespace model {

bool Protocol::refusesReads(const Replica& replica) const {
    return replica.prepared && follows(Rule::preparedBlocksReads);
}

void Protocol::beginRead(int task, int stage) {
    const int node = now.tasks[task].node;
    const Replica& own = replicaOf(task, node);
    if (!runs(task, Operation::get) || refusesReads(own)) return;
    if (own.hasIntent() && follows(Rule::readAwaitsOwnIntent)) return;
    Round& round = beginRound(step("reads its own copy", task, node), task, Phase::reading, stage);
    round.answered = only(node);
    round.shown = own.copy;
}

void Protocol::continueRead(int task) {
    const Round& round = now.tasks[task].round;
    for (int node = 0; node < nodeCount; node++) {
        const Replica& replica = replicaOf(task, node);
        if (!contains(holders(round.stage) & ~round.answered & ~round.refusing, node)) continue;
        if (refusesReads(replica)) continue;
        // It waits for the intent that it finds, and not for a later one.
        const bool isOver = contains(round.awaited, node) && replica.copy.version >= round.ballot;
        if (replica.hasIntent() && !isOver && follows(Rule::readAwaitsPeerIntent)) {
            if (round.awaited) continue;
            Round& waiting = step("waits for an intent", task, node).tasks[task].round;
            waiting.awaited = only(node);
            waiting.ballot = replica.intent.version;
            continue;
        }
        State& next = step("reads a copy", task, node);
        Round& read = next.tasks[task].round;
        if (contains(read.awaited, node)) read.awaited = read.ballot = 0;
        read.answered |= only(node);
        read.shown.merge(replica.copy);
        if (isReadMajority(read.answered, read.stage)) {
            answer(next, task, {Reply::value, valueOf(read.shown)});
        }
    }
}

}  // namespace model
