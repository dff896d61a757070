internal import Commands
internal import Engine
internal import Essentials
internal import Placement
internal import Platform
internal import RESP
internal import Settings

/// Commands about many keys that read them in the order of their positions: SCAN, KEYS, RANDOMKEY,
/// DBSIZE. `KeyWalk` says what is read for each.
struct ScanCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .scan: { $0.scan($1) },
        .keys: { $0.listKeys($1) },
        .randomKey: { group, _ in group.pickRandomKey() },
        .dbSize: { group, _ in group.countKeys() },
    ]

    private func scan(_ arguments: [[UInt8]]) {
        let request: ScanRequest
        do throws(CommandFailure) {
            request = try ScanRequest(arguments: arguments)
        } catch {
            return answer(.error(error.text))
        }
        guard let scan = KeyScan(request) else {
            return answer(ScanAnswer.page(KeyScan.Page()).reply)
        }
        begin(.page(scan))
    }

    private func listKeys(_ arguments: [[UInt8]]) {
        let glob = Glob(arguments[1])
        guard glob.isBounded else { return answer(.error(Glob.tooLong.text)) }
        begin(.list(matching: glob, bytesMax: desk.configuration.clientOutputBytesMax))
    }

    private func pickRandomKey() {
        var random = SeededRandom.fromSystem()
        begin(.first(from: Position(rawValue: random.next())))
    }

    /// One walk, which many closures go on with: what it has found is not copied.
    private final class Walking {
        var walk: KeyWalk
        let sequence: UInt32

        init(_ walk: KeyWalk, _ sequence: UInt32) {
            self.walk = walk
            self.sequence = sequence
        }
    }

    private func begin(_ walk: KeyWalk) {
        carryOut(walk.first, of: Walking(walk, deferReply()))
    }

    private func carryOut(_ step: KeyWalk.Step, of walking: Walking) {
        switch step {
        case .end(let reply): complete(walking.sequence, reply)
        case .read(let scan):
            desk.host.keyReader.read(scan, consistency) { answer in
                // Nobody listens any more.
                guard !session.isGone else { return }
                carryOut(walking.walk.notePage(answer), of: walking)
            }
        }
    }

    /// How many keys the cluster has, or with `cluster-mode` those that this node speaks for. Keys
    /// past their deadlines count until they are swept up.
    private func countKeys() {
        let sequence = deferReply()
        let reader = desk.host.keyReader
        reader.count { complete(sequence, .integer(Int64(reader.estimate($0).live))) }
    }
}
