internal import MartletEngine
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP

/// What waits for a batch leaves in the order in which the data plane has said it: a replica that
/// hears of the second write to a key before the first would seem to be behind.
final class EffectOrderChecker: Checker {
    let rule = Rule.effectOrder
    private(set) var cases = 0
    /// What waits, by where and for what. Looked up and never iterated.
    private var lines: [Line: [Mark]] = [:]

    private struct Line: Hashable {
        let node: Int
        let life: Int
        let shard: Int
        let isDurable: Bool

        init(_ place: Cluster.LoopID, _ effect: ShardEffect) {
            (node, life, shard) = (place.node, place.life, place.shard)
            isDurable = effect.hold.isDurable
        }
    }

    /// Tells effects apart, as well as it takes.
    private enum Mark: Equatable {
        case reply(UInt64)
        case send(NodeNumber, UInt64?)
        case answer(UInt64)
        case other

        init(_ effect: ShardEffect) {
            switch effect {
            case .reply(let number, _, _): self = .reply(number)
            case .send(let node, let message, _, _, _): self = .send(node, message.requestID)
            case .answer(let link, _, _): self = .answer(link.rawValue)
            default: self = .other
            }
        }

        /// Clients do not wait for ever: their replies may be given up.
        var mayBeGivenUp: Bool { if case .reply = self { true } else { false } }
    }

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .held(let place, let effect):
            lines[Line(place, effect), default: []].append(Mark(effect))
        case .released(let place, let effect):
            cases += 1
            let line = Line(place, effect)
            let waiting = lines[line] ?? []
            let turn = waiting.firstIndex { !$0.mayBeGivenUp || $0 == Mark(effect) }
            guard let turn, waiting[turn] == Mark(effect) else {
                let name = scene.cluster[place.node].name
                return scene.fail(self, "\(name) releases an effect out of order: \(effect)")
            }
            lines[line]?.removeFirst(turn + 1)
        default: break
        }
    }
}
