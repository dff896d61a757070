internal import MartletRESP

/// Tells an observer of each call that another carrier carries.
private struct ObservedCarrier<Observer: ClientObserver>: Carrier {
    let carrier: any Carrier
    let observer: Observer

    var slots: SlotTable? { carrier.slots }

    func carry(
        _ command: Command, within timeout: Duration
    ) async throws(ClientError) -> MartletRESP.Reply {
        guard !command.receives else { return try await carrier.carry(command, within: timeout) }
        let (name, start) = (command.name, ContinuousClock.now)
        let call = observer.callBegan(name)
        do {
            let reply = try await carrier.carry(command, within: timeout)
            observer.callEnded(call, name, after: .now - start, error: nil)
            return reply
        } catch {
            observer.callEnded(call, name, after: .now - start, error: error)
            throw error
        }
    }

    func release(_ lease: Lease.ID) { carrier.release(lease) }
    func setHello(_ hello: [UInt8]) { carrier.setHello(hello) }
    func close() async { await carrier.close() }
}

extension ClientObserver {
    func observing(_ carrier: any Carrier) -> any Carrier {
        ObservedCarrier(carrier: carrier, observer: self)
    }
}
