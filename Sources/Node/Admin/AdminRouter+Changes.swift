internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement

/// The field `changes` of `PUT /v1/keyspaces`.
extension AdminRouter {
    private static let unitSeconds: [Character: Int] = ["s": 1, "m": 60, "h": 3600, "d": 86_400]

    /// Makes the whole request if its body has the field; otherwise returns nil.
    func setChanges(_ request: HTTPRequest) throws(AdminError) -> KeyspaceReport? {
        guard let scope = scope(of: request) else { return nil }
        let fields = try fields(in: request.body)
        guard let field = fields.first(where: { $0.name == "changes" }) else { return nil }
        let policy = ChangeStream.Policy(scope, retentionSeconds: try retention(field.value))
        guard scope != .everything || fields.count == 1 else {
            throw .refused("only 'changes' or 'atomicity' can be set for all keys, one at a time")
        }
        // Before any part of the request is made.
        let current = try backend.keyspaces()
        guard
            current.changePolicies.count(where: { $0.scope != scope }) < ChangeStream.policiesMax
                || policy.retentionSeconds == 0
        else {
            throw .refused(
                "the cluster has reached the limit of \(ChangeStream.policiesMax) change policies")
        }
        let hasMore = fields.count > 1 || scope.prefix != nil
        let losses = hasMore ? try changeKeyspace(request, "PUT").losses : nil
        var report = try backend.setChangePolicy(policy)
        report.losses = losses
        let name =
            scope.prefix.map { String(decoding: $0, as: UTF8.self) }
            ?? scope.database.map { "database \($0)" } ?? "all keys"
        log.info(
            "change policy set",
            ["scope": .text(name), "retention_seconds": .integer(policy.retentionSeconds)])
        return report
    }

    /// An empty prefix stands for all keys. Nil if the parameters are invalid.
    private func scope(of request: HTTPRequest) -> ChangeStream.Scope? {
        if let number = request.parameter("database") {
            return Int64(decimal: number).flatMap { Database($0) }.map { .database($0) }
        }
        return request.parameter("prefix").map { $0.isEmpty ? .everything : .keyspace($0) }
    }

    /// Reads `"24h"` or a number of seconds; 0 for `"none"`.
    private func retention(_ value: JSON) throws(AdminError) -> Int {
        let text = (value.integer.map(String.init) ?? value.string ?? "").lowercased()
        if ["none", "off", "default"].contains(text) { return 0 }
        let unit = text.last.flatMap { Self.unitSeconds[$0] }
        guard let count = UInt32(unit == nil ? text[...] : text.dropLast()),
            case let seconds = Int(count) * (unit ?? 1),
            ChangeStream.retentionRange.contains(seconds)
        else { throw .refused("'changes' must be a time from 1s to 365d, such as 24h, or none") }
        return seconds
    }
}

extension ChangeStream.Policy {
    var json: JSON {
        [
            "prefix": scope.prefix.map { JSON.readable($0) } ?? .null,
            "prefix_hex": scope.prefix.map { JSON.hexadecimal($0) } ?? .null,
            "database": scope.database.map { JSON.integer($0.index) } ?? .null,
            "retention_seconds": .integer(retentionSeconds),
        ]
    }
}
