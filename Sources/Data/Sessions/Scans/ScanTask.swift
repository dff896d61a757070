internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// On whose behalf keys are scanned.
struct ScanCaller {
    /// Reads a key on which the replicas differ, and passes on the reply.
    typealias Probe = (KeyRequest, _ done: @escaping (Reply) -> Void) -> Void

    let consistency: ConsistencyOverride
    /// Nil for a plain read, which waits for the key's lock. A caller that holds locks must not.
    var probe: Probe?
}

/// Drives one page of a scan. Lives as long as something is under way for it.
///
/// Confined to its shard.
final class ScanTask {
    /// A replica that takes longer for a page is hedged.
    private static let slowMs: UInt64 = 250

    private var round: ScanRound
    private let caller: ScanCaller
    private weak var desk: ClientDesk?
    private let done: (ScanAnswer) -> Void

    init(
        _ round: ScanRound, _ caller: ScanCaller, _ desk: ClientDesk,
        done: @escaping (ScanAnswer) -> Void
    ) {
        self.round = round
        self.caller = caller
        self.desk = desk
        self.done = done
    }

    func begin() {
        var effects: [ScanRound.Effect] = []
        round.begin(into: &effects)
        run(effects)
    }

    private func apply(_ event: ScanRound.Event) {
        var effects: [ScanRound.Effect] = []
        round.apply(event, into: &effects)
        run(effects)
    }

    private func run(_ effects: [ScanRound.Effect]) {
        guard let desk else { return }
        for effect in effects {
            switch effect {
            case .read:
                desk.keyReader.readHeld(round.scan) { self.apply(.told($0, by: self.round.own)) }
            case .ask(let node, let words):
                let timeoutMs = UInt64(desk.configuration.requestTimeoutMs)
                let cancel = desk.loop.schedule(afterMs: Self.slowMs) { [weak self] in
                    self?.desk?.keyReader.noteSlow(node)
                    self?.apply(.slow(node))
                }
                desk.ask(node, words, timeoutMs: timeoutMs) {
                    cancel()
                    self.apply(.told(ScanAnswer($0), by: node))
                }
            case .look(let key): probe(key, desk) { self.apply(.looked(at: key, $0)) }
            case .end(let answer): done(answer)
            }
        }
    }

    private func probe(_ key: [UInt8], _ desk: ClientDesk, done: @escaping (Reply) -> Void) {
        let request = KeyRequest(
            key: key, operation: round.scan.probe, database: round.scan.database)
        if let probe = caller.probe { return probe(request, done) }
        let consistency = desk.rules.resolve(caller.consistency, for: key)
        desk.run(request.operation, on: request.objectKey, consistency, done: done)
    }
}
