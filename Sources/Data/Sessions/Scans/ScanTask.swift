internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Drives one page of a scan. Lives as long as something is under way for it.
///
/// Confined to its shard.
final class ScanTask {
    private var round: ScanRound
    private let wanted: ConsistencyOverride
    private weak var desk: ClientDesk?
    private let done: (ScanAnswer) -> Void

    init(
        _ round: ScanRound, _ wanted: ConsistencyOverride, _ desk: ClientDesk,
        done: @escaping (ScanAnswer) -> Void
    ) {
        self.round = round
        self.wanted = wanted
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
                desk.ask(node, words, timeoutMs: timeoutMs) {
                    self.apply(.told(ScanAnswer($0), by: node))
                }
            case .look(let key):
                let name = ObjectKey(key, in: round.scan.database)
                desk.run(round.scan.probe, on: name, desk.rules.resolve(wanted, for: key)) {
                    self.apply(.looked(at: key, $0))
                }
            case .end(let answer): done(answer)
            }
        }
    }
}
