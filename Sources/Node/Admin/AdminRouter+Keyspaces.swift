internal import MartletCommands
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement

extension AdminRouter {
    func answerKeyspaces(
        _ request: HTTPRequest, _ method: String
    ) throws(AdminError) -> HTTPResponse {
        guard method != "GET" else { return .json(try backend.keyspaces().json) }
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
            return .json(report.json)
        }
        let (quorums, n, mode, atomicity) = try policy(in: request.body)
        let report = try backend.setKeyspace(
            prefix: prefix, quorums, n: n, mode: mode, atomicity: atomicity)
        log.info("keyspace set", ["prefix": prefixText, "quorums": .describing(quorums)])
        if let n {
            let text = n.number.map(String.init) ?? "DEFAULT"
            log.info(
                "keyspace replication factor changed", ["prefix": prefixText, "n": .text(text)])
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
        return .json(report.json)
    }

    private func setDatabase(_ number: [UInt8], _ body: [UInt8]) throws(AdminError) -> HTTPResponse
    {
        guard let database = Int64(decimal: number).flatMap({ Database($0) }) else {
            throw .refused("'database' must be 0 to \(Database.count - 1)")
        }
        let (quorums, n, mode, atomicity) = try policy(in: body)
        guard quorums == Quorums(), n == nil, atomicity == nil,
            mode == .default || mode == .mode(.linearizable)
        else {
            throw .refused("a database takes only mode=linearizable or mode=DEFAULT")
        }
        let report = try backend.setDatabase(database, isLinearizable: mode != .default)
        let text = mode?.mode?.rawValue ?? "DEFAULT"
        log.info(
            "database mode changed", ["database": .integer(database.index), "mode": .text(text)])
        return .json(report.json)
    }

    /// Reads `{"n": 2, "r": 1, "w": "QUORUM", "mode": "available"}`.
    private func policy(in body: [UInt8]) throws(AdminError) -> (
        Quorums, Keyspace.Replicas?, Keyspace.Mode?, Keyspace.Atomicity?
    ) {
        let members: [JSON.Member]
        do throws(JSON.ParsingError) {
            members = try JSON(parsing: body).members
        } catch {
            throw .refused("the body is not valid JSON: \(error)")
        }
        guard !members.isEmpty else {
            throw .refused(
                "the body must set at least one of n, r, w, pr, pw, dw, mode or atomicity")
        }
        var quorums = Quorums()
        var n: Keyspace.Replicas?
        var mode: Keyspace.Mode?
        var atomicity: Keyspace.Atomicity?
        for member in members {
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
                    "unknown field '\(member.name)': use n, r, w, pr, pw, dw, mode or atomicity")
            }
            guard let quorum = Quorum(Array(text.utf8)) else {
                throw .refused("'\(member.name)': \(Quorum.expectation)")
            }
            quorums[name] = quorum
        }
        return (quorums, n, mode, atomicity)
    }

    private func mode(_ text: String) throws(AdminError) -> Keyspace.Mode {
        if text.uppercased() == "DEFAULT" { return .default }
        guard let mode = ConsistencyMode(rawValue: text.lowercased()) else {
            throw .refused("'mode' must be ordered, available, linearizable or DEFAULT")
        }
        return .mode(mode)
    }

    private func atomicity(_ text: String) throws(AdminError) -> Keyspace.Atomicity {
        if text.uppercased() == "DEFAULT" { return .available }
        guard let atomicity = Keyspace.Atomicity(rawValue: text.lowercased()) else {
            throw .refused("'atomicity' must be strict, available or DEFAULT")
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
