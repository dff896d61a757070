internal import MartletCommands
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletSettings

extension AdminRouter {
    private static let fieldNames =
        "n, r, w, pr, pw, dw, mode, atomicity, scope, changes, size_max or evict"

    func answerKeyspaces(
        _ request: HTTPRequest, _ method: String
    ) throws(AdminError) -> HTTPResponse {
        guard method != "GET" else { return .json(try backend.keyspaces().json) }
        if method == "PUT", let report = try setChanges(request) { return .json(report.json) }
        return .json(try changeKeyspace(request, method).json)
    }

    /// Makes all of a request but its change policy.
    func changeKeyspace(_ request: HTTPRequest, _ method: String) throws(AdminError)
        -> KeyspaceReport
    {
        if method == "PUT", let number = request.parameter("database") {
            return try setDatabase(number, request.body)
        }
        guard let prefix = request.parameter("prefix") else {
            throw .refused("missing parameter 'prefix': use /v1/keyspaces?prefix=…")
        }
        let prefixText = LogValue.text(String(decoding: prefix, as: UTF8.self))
        if method == "DELETE" {
            let report = try backend.unsetKeyspace(prefix: prefix)
            log.info("keyspace unset", ["prefix": prefixText])
            return report
        }
        let (quorums, n, mode, atomicity) = try policy(in: request.body)
        let scope = try scope(in: request.body)
        let change = TopologyChange.setKeyspace(
            prefix: prefix, quorums, n: n, mode: mode, atomicity: atomicity, scope: scope)
        let report =
            if let update = try bound(of: .keyspace(prefix), in: request.body) {
                try setBound(update, after: change)
            } else {
                try backend.setKeyspace(
                    prefix: prefix, quorums, n: n, mode: mode, atomicity: atomicity, scope: scope)
            }
        log.info("keyspace set", ["prefix": prefixText, "quorums": .describing(quorums)])
        if let n {
            let text = n.number.map(String.init) ?? "DEFAULT"
            log.info(
                "keyspace replication factor changed", ["prefix": prefixText, "n": .text(text)])
        }
        if let scope {
            let text = scope.scope?.name ?? "DEFAULT"
            log.info("keyspace scope changed", ["prefix": prefixText, "scope": .text(text)])
        }
        if let atomicity {
            log.info(
                "keyspace atomicity changed",
                ["prefix": prefixText, "atomicity": .text(atomicity.rawValue)])
        }
        if let mode {
            let text = mode.mode?.rawValue ?? "DEFAULT"
            log.info("keyspace mode changed", ["prefix": prefixText, "mode": .text(text)])
        }
        return report
    }

    /// Reads the body of a `PUT`, for a dry run. Size bounds and change policies move nothing.
    func keyspaceChange(prefix: [UInt8], body: [UInt8]) throws(AdminError) -> TopologyChange {
        let (quorums, n, mode, atomicity) = try policy(in: body)
        return .setKeyspace(
            prefix: prefix, quorums, n: n, mode: mode, atomicity: atomicity,
            scope: try scope(in: body))
    }

    private func setDatabase(_ number: [UInt8], _ body: [UInt8]) throws(AdminError)
        -> KeyspaceReport
    {
        guard let database = Int64(decimal: number).flatMap({ Database($0) }) else {
            throw .refused("'database' must be 0 to \(Database.count - 1)")
        }
        let (quorums, n, mode, atomicity) = try policy(in: body)
        guard quorums == Quorums(), n == nil, atomicity == nil, try scope(in: body) == nil,
            mode == nil || mode == .default || mode == .mode(.linearizable)
        else {
            throw .refused(
                "a database takes only mode=linearizable, mode=DEFAULT, changes, size-max and evict"
            )
        }
        let report =
            if let update = try bound(of: .database(database), in: body) {
                try setBound(
                    update,
                    after: mode.map { .setDatabase(database, isLinearizable: $0 != .default) })
            } else {
                try backend.setDatabase(database, isLinearizable: mode != .default)
            }
        guard let mode else { return report }
        let text = mode.mode?.rawValue ?? "DEFAULT"
        log.info(
            "database mode changed", ["database": .integer(database.index), "mode": .text(text)])
        return report
    }

    private func setBound(_ update: SizeBound.Update, after change: TopologyChange?)
        throws(AdminError)
        -> KeyspaceReport
    {
        let report = try backend.setBound(update, after: change)
        let prefix = String(decoding: update.scope.prefix, as: UTF8.self)
        log.info(
            "size bound changed",
            [
                "scope": .text(update.scope.database.map { "database \($0)" } ?? prefix),
                "bytes": .text(update.sizeMax.map { "\($0)" } ?? "unchanged"),
                "evict": .text(update.evicts.map { $0 ? "lru" : "none" } ?? "unchanged"),
            ])
        return report
    }

    func fields(in body: [UInt8]) throws(AdminError) -> [JSON.Member] {
        do throws(JSON.ParsingError) {
            return try JSON(parsing: body).members
        } catch {
            throw .refused("the body is not valid JSON: \(error)")
        }
    }

    /// Reads `{"size_max": "10gb", "evict": "lru"}`; nil if the body has neither.
    private func bound(of scope: SizeBound.Scope, in body: [UInt8]) throws(AdminError)
        -> SizeBound.Update?
    {
        var update = SizeBound.Update(scope)
        for member in try fields(in: body) {
            let text = member.value.integer.map(String.init) ?? member.value.string ?? ""
            switch (member.name, text.lowercased()) {
            case ("evict", "lru"): update.evicts = true
            case ("evict", "none"), ("evict", "default"): update.evicts = false
            case ("evict", _): throw .refused("'evict' must be lru or none")
            case ("size_max", "none"): update.sizeMax = 0
            case ("size_max", "default"):
                (update.sizeMax, update.inherits) = (0, scope.database == nil)
            case ("size_max", let size):
                guard let bytes = Int(byteSize: size, in: SizeBound.sizeRange) else {
                    throw .refused("'size-max' must be a size from 1 to 1024tb, or none")
                }
                update.sizeMax = bytes
            default: break
            }
        }
        return update == SizeBound.Update(scope) ? nil : update
    }

    /// Reads `{"n": 2, "r": 1, "w": "QUORUM", "mode": "available"}`.
    private func policy(in body: [UInt8]) throws(AdminError) -> (
        Quorums, Keyspace.Replicas?, Keyspace.Mode?, Keyspace.AtomicitySetting?
    ) {
        let members = try fields(in: body)
        guard !members.isEmpty else {
            throw .refused(
                "the body must set at least one of \(Self.fieldNames)")
        }
        var quorums = Quorums()
        var n: Keyspace.Replicas?
        var mode: Keyspace.Mode?
        var atomicity: Keyspace.AtomicitySetting?
        for member in members
        where !["size_max", "evict", "changes", "scope"].contains(member.name) {
            let text = member.value.integer.map(String.init) ?? member.value.string ?? ""
            guard member.name != "n" else {
                n = try replicas(text)
                continue
            }
            guard member.name != "atomicity" else {
                atomicity = try self.atomicity(text)
                continue
            }
            guard member.name != "mode" else {
                mode = try self.mode(text)
                continue
            }
            guard let name = Quorums.Name.allCases.first(where: { $0.text == member.name }) else {
                throw .refused(
                    "unknown field '\(member.name)': use \(Self.fieldNames)")
            }
            guard let quorum = Quorum(Array(text.utf8)) else {
                throw .refused("'\(member.name)': \(Quorum.expectation)")
            }
            quorums[name] = quorum
        }
        return (quorums, n, mode, atomicity)
    }

    private func scope(in body: [UInt8]) throws(AdminError) -> Keyspace.ScopeSetting? {
        guard let field = try fields(in: body).last(where: { $0.name == "scope" }) else {
            return nil
        }
        return try Keyspace.ScopeSetting(parsing: field.value.string ?? "")
    }

    private func mode(_ text: String) throws(AdminError) -> Keyspace.Mode {
        if text.uppercased() == "DEFAULT" { return .default }
        guard let mode = ConsistencyMode(rawValue: text.lowercased()) else {
            throw .refused("'mode' must be ordered, available, linearizable or DEFAULT")
        }
        return .mode(mode)
    }

    private func atomicity(_ text: String) throws(AdminError) -> Keyspace.AtomicitySetting {
        guard let atomicity = Keyspace.AtomicitySetting(rawValue: text.lowercased()) else {
            throw .refused("'atomicity' must be strict, majority, available or DEFAULT")
        }
        return atomicity
    }

    private func replicas(_ text: String) throws(AdminError) -> Keyspace.Replicas {
        if text.uppercased() == "DEFAULT" { return .default }
        let range = Topology.replicasRange
        guard let n = Int(text), range.contains(n) else {
            throw .refused("'n' must be \(range.lowerBound) to \(range.upperBound), or DEFAULT")
        }
        return .number(n)
    }
}
