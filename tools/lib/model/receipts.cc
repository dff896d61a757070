// Forwarded writes. They come from one node that is no replica. Pipelined ones share a connection.
#include "protocol.h"

namespace model {

bool Protocol::isRetry(int task) const { return roles[task].attempt > 0; }

Reply Protocol::findReceipt(int ticket, const Record& record) const {
    if (record.receipts[ticket].kind != Reply::none) return record.receipts[ticket];
    if (ticket < record.releasedBelow && follows(Rule::releaseStaysInHead)) {
        return {Reply::unknown, 0};
    }
    for (int later = ticket + 1; later < ticketsMax; later++) {
        const bool isOvertaken = record.receipts[later].kind != Reply::none &&
                                 scenario.commands[later].order == Order::pipelined;
        if (isOvertaken && follows(Rule::laterWriteRulesOut)) return {Reply::ruledOut, 0};
    }
    return {};
}

// A ticket that was issued after the previous reply releases the earlier receipts.
void Protocol::addReceipt(int ticket, Reply reply, Record& record) const {
    if (scenario.commands[ticket].order == Order::afterReply) {
        record.releasedBelow = ticket;
        std::fill(record.receipts, record.receipts + ticket, Reply{});
    }
    if (ticket >= record.releasedBelow) record.receipts[ticket] = reply;
}

void Protocol::evaluateForwarded(State& state, int task, Record record) const {
    Task& self = state.tasks[task];
    const int ticket = roles[task].command;
    const Rule lookup = isRetry(task) ? Rule::retryFindsReceipt : Rule::firstAttemptFindsReceipt;
    Reply found = follows(lookup) ? findReceipt(ticket, record) : Reply{};

    if (!isRetry(task)) {
        if (found.kind != Reply::none) return answer(state, task, {Reply::unknown, 0});
        if (!apply(task, record)) return answer(state, task, self.reply);
    } else {
        if (found.kind != Reply::none) self.reply = found;
        const bool hasWritten = found.kind == Reply::none && apply(task, record);
        if (!hasWritten && !follows(Rule::retryAlwaysProposes)) {
            return answer(state, task, self.reply);
        }
    }
    if (self.reply.kind != Reply::unknown) addReceipt(ticket, self.reply, record);
    propose(state, task, Purpose::command, record);
}

}  // namespace model
