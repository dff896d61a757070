internal import MartletEssentials

/// The order in which the effects of a control plane are carried out: what `ControlPlane` asks of
/// whoever drives it, the server and the simulator.
///
/// All effects go through a first line, which stands still while what was agreed on is being
/// written. Those that wait for the topology go on through a second one, which stands still while
/// one is being stored or adopted.
public struct ControlQueue: Sendable {
    private var line = FIFO<ControlPlane.Effect>()
    private var topologyLine = FIFO<ControlPlane.Effect>()
    private var isPersisting = false
    private var isFollowing = false

    public init() {}

    /// Effects that wait for what was agreed on.
    public var count: Int { line.count }

    public mutating func append(_ effects: [ControlPlane.Effect]) {
        line.append(contentsOf: effects)
    }

    /// Takes the next effect that is to be carried out now; nil when there is none. Nothing comes
    /// after a `persist` before `persisted`, nor after a `rollBack`, `store`, `promise` or
    /// `adopt`, of what waits for them, before `followed`.
    public mutating func next() -> ControlPlane.Effect? {
        while true {
            if !isFollowing, let effect = topologyLine.popFirst() {
                switch effect {
                case .rollBack, .store, .promise, .adopt: isFollowing = true
                case .send, .answer, .persist, .holdWrites, .inspect, .gather, .accepted,
                    .raiseDirectory, .refused, .report, .diverged, .observed:
                    break
                }
                return effect
            }
            guard !isPersisting, let effect = line.popFirst() else { return nil }
            guard !effect.waitsForTopology else {
                topologyLine.append(effect)
                continue
            }
            if case .persist = effect { isPersisting = true }
            if case .raiseDirectory = effect { isPersisting = true }
            return effect
        }
    }

    /// What was agreed on, or the directory's level, is durable.
    public mutating func persisted() { isPersisting = false }

    /// The topology or the promise is stored, or every shard serves by the topology.
    public mutating func followed() { isFollowing = false }
}
