internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP
internal import MartletRecords

/// The operations on the key that a finding names, between the faults and operator actions.
public struct KeyHistory: Sendable {
    /// Each key with its final replicas. Keys that share transactions are shown together.
    public private(set) var keys: [String] = []
    /// Ascending by their start.
    public private(set) var events: [TracedEvent] = []

    init(of finding: Finding, _ scene: Scene, groups: [KeyGroup]) {
        let cluster = scene.cluster
        for event in cluster.trace.faults { add(event.timeNs, event.who, "FAULT: \(event.what)") }
        for (ns, actions) in cluster.epochs.actions { add(ns, "", "TOPOLOGY: \(actions)") }
        for word in finding.text.split(whereSeparator: " ,;\"".contains) where keys.isEmpty {
            let name = String(word.dropLast(word.last == ":" ? 1 : 0))
            if let group = groups.first(where: { $0.keys.contains(name) }) {
                for key in group.objectKeys { add(key, cluster) }
                for call in group.calls {
                    let form = call.form == .plain ? "" : "\(call.form): "
                    add(
                        call.startNs, Machine.name(call.node),
                        form + Text.show(call.commands)
                            + Self.text(call.end?.reply.summary, atNs: call.end?.ns))
                }
            } else if case let key = ObjectKey(Array(name.utf8)), scene.history.keys.contains(key) {
                add(key, cluster)
                for operation in scene.history.operations(on: key) {
                    let reply = cluster.clients[operation.number].reply.map {
                        cluster.text(of: $0, key: key.bytes)
                    }
                    let quorums = "r \(operation.consistency.r), w \(operation.consistency.w)"
                    add(
                        operation.startedNs, Machine.name(operation.node),
                        "\(operation.text) \(quorums)" + Self.text(reply, atNs: operation.endedNs))
                }
            }
        }
        events.sort { $0.timeUs < $1.timeUs }
    }

    private mutating func add(_ key: ObjectKey, _ cluster: Cluster) {
        let replicas = cluster.replicas(of: key).map(Machine.name).joined(separator: " ")
        keys.append("\(Text.show(key.bytes)) on \(replicas)")
    }

    private mutating func add(_ ns: UInt64, _ who: String, _ what: String) {
        events.append(TracedEvent(timeUs: ns / 1000, who: who, what: what))
    }

    private static func text(_ reply: String?, atNs ns: UInt64?) -> String {
        guard let reply, let ns else { return " → no reply" }
        return " → \(reply) at \(ns / 1_000_000) ms"
    }
}
