internal import MartletEssentials
internal import MartletPeerProtocol

extension LogMessage {
    /// For traces. A log is named by its first slot.
    var text: String {
        let rest =
            switch body {
            case .canvass: "canvass"
            case .canvassed(let promised): "canvassed, promised \(promised.text)"
            case .prepare(let ballot): "prepare \(ballot.text)"
            case .promise(let promise):
                "promise \(promise.ballot.text), has \(promise.accepted.text) "
                    + "after \(promise.base) \(promise.entries.map(\.text))"
                    + (promise.isDoubtful ? ", doubtful" : "")
            case .append(let append):
                "append \(append.ballot.text) round \(append.round), base \(append.base), commit "
                    + "\(append.commit), after \(append.previous) \(append.entries.map(\.text))"
            case .acknowledgement(let ack):
                "ack \(ack.ballot.text) round \(ack.round), stored \(ack.stored), applied "
                    + "\(ack.applied)" + (ack.hasGap ? ", gap" : "")
                    + (ack.isDoubtful ? ", doubtful" : "")
            case .rejection(let promised): "rejection, promised \(promised.text)"
            }
        return "log \(position >> 50): " + rest
    }
}

extension LogBallot {
    fileprivate var text: String { "\(epoch).\(round)\(Machine.name(Int(max(1, node.rawValue))))" }
}

extension LogEntry {
    fileprivate var text: String {
        switch self {
        case .empty: "-"
        case .write(let key, _): Text.show(key.bytes)
        case .intent(let key, _): "intent " + Text.show(key.bytes)
        }
    }
}
