internal import MartletRESP

/// Who brings commands to nodes and their replies back: the network, or a test.
protocol Carrier: Sendable {
    /// Which node has which slot, as far as it is known.
    var slots: SlotTable? { get }

    /// Sends a command, and waits for its reply for `timeout` at most. Never throws away a command
    /// without telling what became of it.
    func carry(_ command: Command, within timeout: Duration) async throws(ClientError)
        -> MartletRESP.Reply

    /// Ends a lease that was begun with `Lease.Role.first`.
    func release(_ lease: Lease.ID)

    /// Makes new connections begin with this `HELLO`.
    func setHello(_ hello: [UInt8])

    /// Returns when all calls under way are answered and nothing is open any more.
    func close() async
}
