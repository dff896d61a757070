internal import MartletConsensus
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage

/// A start with `recover`: on a damaged directory, or on an empty one.
extension Node {
    /// Leaves a directory behind that a start can go on with as with any that was put back to an
    /// earlier state. Does nothing where nothing is missing.
    static func recover(
        _ storage: RocksDBStorage, _ configuration: Configuration, _ sockets: NodeSockets,
        _ log: Log
    ) throws(StartFailure) {
        let recovery = Recovery(storage: storage, log: log)
        do {
            if storage.isRecovered { try recovery.begin() }
            if configuration.recovery.isWanted, !configuration.isFounding,
                try !recovery.knowsMember(), try !recovery.isRestored()
            {
                let (member, topology) = try findMember(configuration, sockets, recovery, log)
                try recovery.resume(as: member, topology)
            }
            if storage.isRecovered { try recovery.end() }
        } catch let error as StorageError {
            storage.close()
            throw StartFailure(error.description)
        } catch let error as StartFailure {
            storage.close()
            throw error
        } catch {
            throw StartFailure("\(error)")
        }
    }

    /// Makes an empty directory that of a member which has lost its own, and returns its log.
    static func resume(
        as member: Member, _ topology: Topology, _ past: inout DirectoryHistory, _ facts: NodeFacts,
        _ log: Log
    ) throws(StartFailure) -> RaftStored {
        let consensus: RaftStored
        do throws(StorageError) {
            consensus = try facts.resume(as: member, topology)
        } catch {
            throw StartFailure(error.description)
        }
        past.resume(as: member)
        log.warn(
            "the data directory is empty: recovering as the member that is registered at this "
                + "address; its data is copied from the other replicas",
            ["node": .integer(Int(member.number.rawValue)), "id": .describing(member.id)])
        return consensus
    }

    /// The directory does not say which member this node is: the others know who was here.
    private static func findMember(
        _ configuration: Configuration, _ sockets: NodeSockets, _ recovery: Recovery, _ log: Log
    ) throws(StartFailure) -> (Member, Topology) {
        let seeds = try JoinList(configuration, sockets)
        guard !seeds.isFounder else {
            throw StartFailure(
                "the data directory \(configuration.dataDirectory) is empty or has lost this "
                    + "node's identity: name another member with 'join'; if this was the only "
                    + "node, also set 'found yes'")
        }
        var random = SeededRandom.fromSystem()
        let description = describe(configuration, sockets, id: UniqueID(using: &random))
        let joining = Joining(.look, configuration, seeds, at: sockets, description, log)
        guard let topology = try joining.run(founding: .never) else {
            throw StartFailure("no member could identify this node")
        }
        return (
            try topology.member(
                resuming: configuration.recovery, at: description.addresses.peer), topology
        )
    }
}

extension Topology {
    /// The member that a node is that does not know it any more: the one with the number that an
    /// operator has named, or else the only one that is written down at its address.
    func member(
        resuming mode: RecoveryMode, at address: String
    ) throws(StartFailure) -> Member {
        if case .member(let number) = mode {
            let named = activeMembers.first { $0.number.rawValue == number }
            if let named { return named }
            throw StartFailure("'recover': the cluster has no node \(number) (\(places))")
        }
        let found = activeMembers.filter { $0.peerAddress == address }
        if found.count == 1 { return found[0] }
        let reason = found.isEmpty ? "no member" : "more than one member"
        throw StartFailure(
            "\(reason) of the cluster is registered at \(address), this node's 'peer-listen': "
                + "select one with '--recover NODE' (\(places)), or start without 'recover' to "
                + "join as a new member")
    }

    private var places: String {
        activeMembers.map { "\($0.number) is at \($0.peerAddress)" }.joined(separator: ", ")
    }
}
