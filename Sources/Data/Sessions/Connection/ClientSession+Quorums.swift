internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A quorum that a client gives as a number is met or refused. Only the quorums of nodes and
/// keyspaces are capped at a key's replicas, since they must also suit a cluster that is growing.
extension ClientSession {
    /// Refuses the parsed command if one of its keys has fewer replicas than the client asks for.
    @inline(__always)
    func refusalByQuorums(of invocation: Invocation) -> Reply? {
        let own: Quorums? =
            switch invocation {
            case .key(let request): request.consistency?.quorums
            case .plan(let plan): plan.namedQuorums
            case .session, .failure: nil
            }
        guard own != nil || options.quorums.checkedGeneration != desk.rulesGeneration else {
            return nil
        }
        return refusal(of: invocation, naming: own)
    }

    /// Also notes how many replicas a write will have.
    @inline(never)
    private func refusal(of invocation: Invocation, naming own: Quorums?) -> Reply? {
        var wanted = consistency
        if let own { wanted.quorums = wanted.quorums.overridden(by: own) }
        let hasNumbers = wanted.quorums.exceeding(1) != nil
        guard let command = pending.command,
            let id = own == nil ? command : CommandUse.all(in: input.parser).last?.spec.id
        else { return nil }
        let flags = CommandTable.spec(id).flags
        let writes = flags.contains(.write) || !flags.contains(.readonly) && id.runsScript
        guard writes || hasNumbers && flags.contains(.readonly) else { return nil }
        let keys = declaredKeys(of: invocation)
        if hasNumbers {
            var used = wanted.quorums
            if !writes { (used.w, used.pw, used.dw) = (nil, nil, nil) }
            if writes, !id.runsScript { (used.r, used.pr) = (nil, nil) }
            let counts = (keys ?? [[]]).map {
                host.locate(ObjectKey($0, in: options.database)).primaryCount
            }
            if let refusal = used.refusal(among: counts.min() ?? 1, of: "key") { return refusal }
        }
        guard writes else { return nil }
        let count = desk.rules.replicasOfWrites(wanted, to: keys)
        options.quorums.replicasMin = min(count, options.quorums.replicasMin ?? .max)
        if own == nil, !hasNumbers, !desk.hasKeyspaces {
            options.quorums.checkedGeneration = desk.rulesGeneration
        }
        return nil
    }

    /// Nil if it declares none.
    private func declaredKeys(of invocation: Invocation) -> [[UInt8]]? {
        if case .key(let request) = invocation { return [request.key] }
        let keys = CommandUse.all(in: input.parser).last?.keys(in: input.parser) ?? []
        return keys.isEmpty ? nil : keys.map { input.parser.argument($0.index) }
    }

    /// How many replicas are known to have every write that this connection has had acknowledged.
    public var replicasOfWrites: Int {
        let count =
            options.quorums.replicasMin ?? desk.rules.replicasOfWrites(consistency, to: [[]])
        let nearby = host.topology.localReplicas(of: PartitionID(rawValue: 0), for: host.number)
        return min(count, nearby.count)
    }
}

extension Quorums {
    /// The first one that is a number above `count`.
    fileprivate func exceeding(_ count: Int) -> Name? {
        guard self != Quorums() else { return nil }
        return Name.allCases.first {
            if case .number(let number) = self[$0] { number > count } else { false }
        }
    }

    func refusal(among count: Int, of owner: String) -> Reply? {
        exceeding(count).map { name in
            .error(
                "ERR", .notDone,
                "\(name.text.uppercased()) is \(self[name]?.text ?? ""), but the \(owner) has only "
                    + "\(count) replica\(count == 1 ? "" : "s")")
        }
    }
}
