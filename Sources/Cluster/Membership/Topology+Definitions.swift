internal import MartletEssentials
internal import MartletPlacement

extension Topology {
    /// What an earlier topology defines and this one does not, as messages name it.
    public func definitions(missingFrom earlier: Topology) -> [String] {
        func quoted(_ name: [UInt8]) -> String {
            "'\(String(decoding: name, as: UTF8.self).printable)'"
        }
        func scope(_ prefix: [UInt8]?, _ database: Database?) -> String {
            database.map { "database \($0.index)" } ?? prefix.map { "keyspace " + quoted($0) }
                ?? "all keys"
        }
        var names: [String] = []
        for index in earlier.indexes.all where indexes[index.name]?.arguments != index.arguments {
            names.append(
                "index " + quoted(index.name)
                    + (indexes[index.name] == nil ? "" : ", which is defined differently now"))
        }
        for keyspace in earlier.keyspaces.all where keyspaces[keyspace.prefix] == nil {
            names.append(scope(keyspace.prefix, nil))
        }
        for bound in earlier.bounds where !bounds.contains(where: { $0.scope == bound.scope }) {
            names.append("the size-max of " + scope(bound.scope.prefix, bound.scope.database))
        }
        let streamed = changeStream?.policies.map(\.scope) ?? []
        for policy in earlier.changeStream?.policies ?? [] where !streamed.contains(policy.scope) {
            names.append(
                "the change stream of " + scope(policy.scope.prefix, policy.scope.database))
        }
        for user in earlier.users.all where users[user.name] == nil {
            names.append("user " + quoted(user.name))
        }
        return names
    }
}
