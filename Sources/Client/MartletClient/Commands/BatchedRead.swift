internal import MartletRESP

/// A read of many items, sent in consecutive batches so that no reply exceeds what a node buffers
/// for one connection. All batches share the client's timeout.
struct BatchedRead {
    let client: Martlet
    let count: Int
    /// How many values the reply to an item can hold.
    var valueCount: (Int) -> Int = { _ in 1 }

    /// Returns a reply for each item, or for those before the first failure.
    ///
    /// - Parameter encode: makes the command for some items, which answers with an array.
    func run(
        _ encode: (Range<Int>) -> Command
    ) async -> (replies: [MartletRESP.Reply], failure: ClientError?) {
        let start = ContinuousClock.now
        var window = BatchWindow()
        var replies: [MartletRESP.Reply] = []
        while replies.count < count {
            let batch = nextBatch(from: replies.count, valuesMax: window.count)
            var command = encode(batch)
            let values = command.valueCount
            let canSplit = batch.count > 1 && values > 1
            if canSplit { command.finalCode = .disconnected }
            if !canSplit, values > BatchWindow.initial { command.lease = Lease(.only) }
            let left = client.timeout - (.now - start)
            do throws(ClientError) {
                let reply = try await client.carrier.carry(command, within: left)
                let items = try reply.items()
                guard items.count == batch.count else {
                    throw reply.unexpected("\(items.count) values instead of \(batch.count)")
                }
                if batch.count == count { return (items, nil) }
                replies += items
                window.noteAnswer(largest: items.reduce(0) { max($0, $1.memorySize) })
                guard replies.count == count || .now - start < client.timeout else {
                    return (replies, timeout(after: replies.count))
                }
            } catch {
                if error.code == .timedOut, !replies.isEmpty {
                    return (replies, timeout(after: replies.count))
                }
                guard canSplit, error.code == .disconnected else { return (replies, error) }
                window.noteLoss(of: values)
            }
        }
        return (replies, nil)
    }

    /// At least one item.
    private func nextBatch(from first: Int, valuesMax: Int) -> Range<Int> {
        var (end, values) = (first + 1, valueCount(first))
        while end < count {
            values += valueCount(end)
            guard values <= valuesMax else { break }
            end += 1
        }
        return first..<end
    }

    private func timeout(after done: Int) -> ClientError {
        ClientError(
            .timedOut,
            "only \(done) of \(count) values were read within \(client.timeout.milliseconds) ms",
            .notDone, isRetryable: true)
    }
}
