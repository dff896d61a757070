internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement

extension ShardContext {
    mutating func send(
        _ body: LogMessage.Body, about positions: ClosedRange<Position>, to node: NodeNumber,
        after hold: Hold = .none
    ) {
        let fence = routing.logEpoch(of: routing.partitioning.partition(of: positions.lowerBound))
        let message = LogMessage(position: positions.lowerBound.rawValue, body)
        effects.append(
            .send(
                node, .log(message), by: PlacementView(epoch: routing.epoch, fence: fence),
                after: hold))
    }

    /// Waits until every change so far is durable, and asks for that.
    mutating func holdForSync() -> Hold {
        let hold = batches.left(of: Hold(batch: batches.last, isDurable: true))
        if hold != .none { syncSoon() }
        return hold
    }
}
