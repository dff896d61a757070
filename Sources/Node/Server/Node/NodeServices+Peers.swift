internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage

/// What has to be done when connections learn who other nodes are, and who this one is.
extension NodeServices: PeerServices {
    var strangersMax: Int { descriptors.strangersMax / shardCount }

    func heardOf(_ hello: PeerHandshake.Hello, at address: SocketAddress, _ topology: Topology) {
        guard hello.listedID != UniqueID(high: 0, low: 0), hello.listedID != nodeID,
            topology.members.count == 1 || founding.doubt != nil
        else { return }
        giveUpFounding(for: hello.clusterID, heard: address)
    }

    func giveUpFounding(for cluster: UniqueID, heard address: SocketAddress) {
        guard let reason = founding.giveUp(for: cluster, heard: address.description) else { return }
        log.error("cluster bootstrap abandoned", ["reason": .text(reason)])
        suspend(reason)
        let facts = NodeFacts(storage: storage)
        let fail = fail
        _ = workers.submit {
            do throws(StorageError) {
                try facts.store(foreignCluster: cluster)
            } catch {
                fail("failed to record that another cluster lists this address: \(error)")
            }
        }
    }

    /// No client is served any more.
    func suspend(_ reason: String) {
        for mailbox in mailboxes { mailbox.send(.call { $0.shard?.suspend(reason) }) }
    }

    // MARK: Runs of nodes

    func admit(_ id: UniqueID, life: UInt64) -> Bool {
        switch lives.admit(id, life: life) {
        case .known: return true
        case .late: return false
        case .replacing:
            for mailbox in mailboxes {
                mailbox.send(.call { $0.shard?.peers.leaveRuns(of: id, before: life) })
            }
            return true
        }
    }

    func noteLink(to id: UniqueID, life: UInt64, at address: String) {
        guard let meeting = lives.link(id, life: life, at: address) else { return }
        let (facts, log) = (NodeFacts(storage: storage), log)
        _ = workers.submit {
            do throws(StorageError) {
                try facts.store(meeting, with: id)
            } catch {
                log.warn("failed to store a member's incarnation", ["reason": .describing(error)])
            }
        }
    }

    func noteCopy(of node: NodeNumber, _ address: String, life: UInt64, nowNs: UInt64) {
        guard lives.isCopy(of: life, nowNs: nowNs) else { return }
        fail(
            "this node is already running at \(address), according to node \(node): this data-dir "
                + "is a copy of that node's; give each node its own data-dir, an empty one to "
                + "join as a new member")
    }

    /// A member remembers a run of this node that the data directory does not: votes, entries and
    /// dots may be forgotten.
    func noteForgotten(_ life: UInt64, by id: UniqueID, _ now: Now) {
        guard let own = lives.forgot(life, by: id, wallMs: now.wallMs) else { return }
        becomeUnverified(as: own, lost: [])
    }

    func accounts(for seen: RunSequences, by id: UniqueID, _ now: Now) -> Bool {
        if let latest = seen.all.last, lives.isMissing(latest.life, wallMs: now.wallMs) {
            noteForgotten(latest.life, by: id, now)
            return false
        }
        let lost = rollbacks.lost(of: seen, life: lives.life, durable: database.durableSequence)
        guard let latest = lost.last else { return true }
        becomeUnverified(as: lives.abandon(latest.life, wallMs: now.wallMs), lost: lost)
        return false
    }

    /// - Parameter own: the number of this run from now on.
    private func becomeUnverified(as own: UInt64, lost: [RunSequences.Run]) {
        epochCeiling.note(reachedMs: own)
        for mailbox in mailboxes {
            mailbox.send(
                .call {
                    $0.shard?.forget(upTo: own)
                    $0.shard?.peers.closeAccepted()
                })
        }
        let facts = NodeFacts(storage: storage)
        let fail = fail
        _ = workers.submit { [self] in
            do throws(StorageError) {
                try rollBack()
                try facts.store(pastLives: lives.pastLives)
                try facts.store(life: own)
                if !lost.isEmpty { try facts.store(runEnds: rollbacks.account(for: lost)) }
            } catch {
                fail("failed to store this node's incarnation: \(error)")
            }
        }
    }

    func hear(sequence: UInt64, from id: UniqueID, life: UInt64, nowNs: UInt64) {
        rollbacks.hear(sequence, from: id, life: life)
        if rollbacks.isStoreDue(nowNs: nowNs) { storeSequences() }
    }

    /// Stores how far the other members have come, if that has changed.
    func storeSequences() {
        _ = sequenceWriter.submit { [self] in
            guard let sequences = rollbacks.takeUnstored() else { return }
            do throws(StorageError) {
                try NodeFacts(storage: storage).store(sequences: sequences)
            } catch {
                log.warn("failed to store the members' progress", ["reason": .describing(error)])
            }
        }
    }

    func rollBack() throws(StorageError) {
        let facts = NodeFacts(storage: storage)
        guard let topology = try facts.topology() else { return }
        try facts.noteGaps(topology)
        log.warn(
            "the data directory was emptied or rolled back to an earlier state; its partitions "
                + "are not served until they have been compared with the other replicas", [:])
        for mailbox in mailboxes {
            mailbox.send(
                .call {
                    $0.shard?.apply(.rolledBack)
                    $0.shard?.noteGaps()
                })
        }
    }

    // MARK: To the loops

    func look(for node: NodeNumber) {
        for mailbox in mailboxes { mailbox.send(.call { $0.shard?.peers.look(for: node) }) }
    }

    func move(_ connection: PeerConnection.Transit, to shard: Int) {
        mailboxes[shard].send(
            .call { [self] host in
                guard let shard = host.shard else { return }
                shard.peers.adopt(connection, shard, self)
            })
    }

    func isAlive(_ node: NodeNumber) -> Bool { reachability.current.liveness(of: node) == .alive }

    func note(_ node: NodeNumber, refusal: String?) { reachability.note(node, refusal: refusal) }

    func linkBroke(to node: NodeNumber) { mailboxes[0].send(.peerLinkClosed(node)) }

    func linkFellSilent(to node: NodeNumber) {
        // If others still reach it, the WAN is at fault. Only some of its region are probed.
        let state = reachability.current
        let region = state.liveness(of: node) == .alive ? state.topology.member(node)?.region : nil
        let doubtful = state.topology.members
            .filter { $0.number == node || $0.region == region }.map(\.number)
        for mailbox in mailboxes {
            mailbox.send(.call { for member in doubtful { $0.shard?.peers.noteSilent(member) } })
        }
    }

    func receiveControl(_ bytes: [UInt8], from node: NodeNumber?, on link: LinkID) {
        mailboxes[0].send(.controlReceived(bytes, from: node, link: link))
    }
}
