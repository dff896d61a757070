internal import MartletCommands
internal import MartletEssentials
internal import MartletJobs
internal import MartletRecords

/// The cluster's hot keys as `OBJECT FREQ` shows them. `redis-cli --hotkeys` asks about every key,
/// so they are fetched at most once a second. Confined to its loop.
final class KeyFrequencies {
    private static let freshNs: UInt64 = 1_000_000_000

    private var rates: [ObjectKey: Double] = [:]
    private var freshUntilNs: UInt64 = 0
    /// At most one for each connection.
    private var waiting: [() -> Void] = []

    /// Like Redis' counter it is logarithmic and at most 255. It is 0 for a key that is not hot.
    func frequency(of key: ObjectKey) -> Int {
        guard let rate = rates[key] else { return 0 }
        // The exponent and the significand interpolate the binary logarithm.
        let scaled = 1 + 20 * rate
        return min(255, 1 + Int(10 * (Double(scaled.exponent) + scaled.significand - 1)))
    }

    func isFresh(_ now: Now) -> Bool { now.monotonicNs < freshUntilNs }

    func refresh(_ host: any ClientHost, done: @escaping () -> Void) {
        waiting.append(done)
        guard waiting.count == 1 else { return }
        host.gatherHotKeys { [self, unowned host] keys, _ in
            (rates, freshUntilNs) = (keys.rates, host.now.monotonicNs + Self.freshNs)
            for done in exchange(&waiting, with: []) { done() }
        }
    }
}

extension ClientSession {
    /// Submits `OBJECT FREQ` as a read that replies the key's frequency if the key exists.
    @inline(never)
    func submitFrequency(of request: KeyRequest, _ sequence: UInt32) {
        let send = { [self] in
            var request = request
            let key = ObjectKey(request.key, in: options.database)
            request.operation = .ifExists(desk.frequencies.frequency(of: key))
            if !state.isGone { submit(request, sequence) }
        }
        guard !desk.frequencies.isFresh(host.now) else { return send() }
        holdBack()
        desk.frequencies.refresh(host, done: send)
    }
}
