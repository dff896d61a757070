public import MartletMembership

/// A change whose plan is to be shown and not made: the parameters of `GET /v1/plan`.
public enum DryRun: Equatable, Sendable {
    case leave([String])
    case weigh(String, weight: Int)
    case rezone(String, zone: String)
    case split(partitions: Int)
    case replicate(n: Int)
    case region(RegionChange)
    case replace(String, by: String)
    /// Sets or unsets a keyspace.
    case keyspace(TopologyChange)

    /// Nil if the request has no parameters.
    ///
    /// - Parameter keyspaceChange: reads a prefix and the body of `PUT /v1/keyspaces`.
    init?(
        _ request: HTTPRequest,
        keyspaceChange: ([UInt8], [UInt8]) throws(AdminError) -> TopologyChange
    ) throws(AdminError) {
        func text(_ name: String) -> String? {
            request.parameter(name).map { String(decoding: $0, as: UTF8.self) }
        }
        func number(_ name: String) throws(AdminError) -> Int? {
            guard let text = text(name) else { return nil }
            guard let number = Int(text) else { throw .refused("'\(name)' must be a number") }
            return number
        }
        let node = text("node") ?? ""
        let scope = try text("scope").map(Scope.init(parsing:))
        var keyspace: DryRun?
        if let prefix = request.parameter("keyspace") {
            keyspace = .keyspace(try keyspaceChange(prefix, request.parameter("values") ?? []))
        }
        let changes: [DryRun] = [
            keyspace,
            request.parameter("unset_keyspace").map { DryRun.keyspace(.unsetKeyspace(prefix: $0)) },
            text("replace").map { DryRun.replace($0, by: text("by") ?? "") },
            text("add_region").map { DryRun.region(.add($0, defaultScope: scope)) },
            text("remove_region").map { DryRun.region(.remove($0)) },
            text("leave").map { DryRun.leave($0.split(separator: ",").map(String.init)) },
            try number("weight").map { DryRun.weigh(node, weight: $0) },
            text("zone").map { DryRun.rezone(node, zone: $0) },
            try number("partitions").map { DryRun.split(partitions: $0) },
            try number("replicas").map { DryRun.replicate(n: $0) },
        ].compactMap(\.self)
        let needsNode = text("weight") != nil || text("zone") != nil
        guard changes.count <= 1, needsNode != node.isEmpty,
            (text("replace") == nil) == (text("by") == nil)
        else {
            throw .refused(
                "specify one change: leave=NODES, node=NODE with weight= or zone=, partitions=, "
                    + "replicas=, replace= with by=, keyspace= with values=, unset_keyspace=, "
                    + "add_region= or remove_region=")
        }
        guard let change = changes.first else { return nil }
        self = change
    }
}
