internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRESP

/// Where nodes listen, and how they find each other: a connection is made to an address, and
/// whoever listens there answers.
extension Mail {
    /// How many places a node tries in one tick of its control plane.
    private static let triesPerTick = 3
    /// How long a node waits before it tells its address again.
    private static let tellAgainNs: UInt64 = 2_000_000_000

    /// Whether the node has a connection that it opened to the other.
    func reaches(_ index: Int, _ other: Int) -> Bool {
        areConnected(index, other) && cluster.network.isOpen(Network.Way(from: index, to: other))
    }

    /// Whether all that run have found each other.
    var areAllInReach: Bool {
        let running = cluster.nodes.filter(\.isRunning).map(\.index)
        return running.allSatisfy { one in
            running.allSatisfy { $0 == one || reaches(one, $0) }
        }
    }

    /// What a process knows when it starts.
    func book(_ index: Int, _ topology: Topology) -> AddressBook {
        let addresses = cluster[index].description.addresses
        var book = AddressBook(
            own: AddressNotice(
                node: cluster[index].number,
                addresses: MemberAddresses(
                    peer: cluster[index].listens, client: addresses.client, admin: addresses.admin))
        )
        book.update(topology)
        return book
    }

    /// Nothing keeps them from each other any more: both try to connect.
    func open(_ one: Int, _ other: Int) {
        seek(other, from: one)
        seek(one, from: other)
    }

    /// One try to connect.
    ///
    /// - Parameter hops: how many others were met on the way. Who looks only where others were once
    ///   may be led around for ever.
    private func seek(_ sought: Int, from index: Int, hops: Int = 0) {
        guard hops < cluster.nodes.count, areConnected(index, sought), !reaches(index, sought),
            cluster.wideArea?.isSilent(between: index, and: sought) != true,
            let process = cluster[index].process
        else { return }
        let tries = process.tries[sought] ?? 0
        process.tries[sought] = tries + 1
        // Who is no member is found: it has come to ask.
        let place =
            process.book.place(of: cluster[sought].number, tries: tries, mayRoam: true)
            ?? cluster[sought].listens
        let found = cluster.nodes.first { $0.isRunning && $0.listens == place && $0.index != index }
        guard let found = found?.index, areConnected(index, found) else { return }
        process.book.met(cluster[found].number, at: place, isConnected: found == sought)
        guard found == sought else {
            process.tries[found] = 0
            return seek(found, from: index, hops: hops + 1)
        }
        guard cluster.governance.acceptEachOther(index, sought) else { return }
        process.tries[sought] = 0
        cluster.network.open(Network.Way(from: index, to: sought))
        let number = cluster[sought].number
        for shard in 0..<cluster.shardCount(index) {
            cluster.post(.linkOpened(number), to: index, shard: shard)
            if cluster.options.comparesTrees {
                let shards = cluster.shardCount(sought)
                cluster.post(.peerSupportsTrees(number, shards: shards), to: index, shard: shard)
            }
            // The handshake says so.
            hear(cluster.now(sought).monotonicNs, of: sought, at: index, shard)
        }
        cluster.governance.noteHandshake(of: index, with: sought)
        cluster.governance.detect(.linkOpened(number), at: index)
        cluster.governance.clock(.linkOpened(number), at: index)
        tell(process.book.notices(for: number), to: sought, from: index)
    }

    /// Searches go on, and what is written down is put right.
    func tickAddresses(_ index: Int) {
        for other in 1...cluster.nodes.count
        where !cluster.network.isOpen(Network.Way(from: index, to: other))
            && areConnected(index, other)
        {
            for _ in 0..<Self.triesPerTick { seek(other, from: index) }
        }
        guard let process = cluster[index].process, cluster.timeNs >= process.tellAgainNs else {
            return
        }
        process.tellAgainNs = cluster.timeNs + Self.tellAgainNs
        // Networks here lose what a real connection would carry once it can again.
        for other in cluster.nodes.map(\.index) where other != index && reaches(index, other) {
            tell(process.book.notices(for: cluster[other].number), to: other, from: index)
        }
        guard let member = process.control.topology?.member(id: cluster[index].description.id),
            member.peerAddress != cluster[index].listens
        else { return }
        let written = member.description.addresses
        cluster.governance.propose(
            .updateAddresses(
                member.id,
                MemberAddresses(
                    peer: cluster[index].listens, client: written.client, admin: written.admin)),
            at: index)
    }

    /// The server always tells; here, only what not everybody knows.
    private func tell(_ notices: [AddressNotice], to other: Int, from index: Int) {
        let topology = cluster[index].process?.control.topology
        let isNews = notices.contains { notice in
            topology?.member(notice.node)?.peerAddress != notice.addresses.peer
        }
        if isNews { send(.addresses(notices), to: other, from: index) }
    }

    func noteAddresses(
        _ notices: [AddressNotice], from sender: Int, at index: Int, _ connection: Connection
    ) {
        guard let process = cluster[index].process else { return }
        let (found, passedOn) = process.book.heard(notices, from: cluster[sender].number)
        for node in found {
            process.tries[Int(node.rawValue)] = 0
            seek(Int(node.rawValue), from: index)
        }
        if connection.opener == sender {
            let answer = ControlMessage.addresses(process.book.notices(for: cluster[sender].number))
            sendAnswer(.control(answer.encoded()), from: index, shard: 0, on: connection)
        }
        for other in cluster.nodes.map(\.index) where other != sender && !passedOn.isEmpty {
            send(.addresses(passedOn), to: other, from: index)
        }
    }

    /// Control planes also answer on the connection that the other side has opened.
    func send(_ message: ControlMessage, to target: Int, from index: Int) {
        let packed = message.encoded()
        if reaches(index, target) {
            send(.control(packed), from: index, shard: 0, to: target)
        } else if reaches(target, index) {
            let connection = Connection(
                opener: target, shard: 0, generation: cluster.network.generation(index, target))
            sendAnswer(.control(packed), from: index, shard: 0, on: connection)
        }
    }

    /// Where members are of whom nobody has written that anybody ever was there, an operator says:
    /// by `join`, as docs/internals/membership.md describes.
    func tellOfUnknownPlaces() {
        let members = cluster.nodes.filter { $0.isRunning && $0.disk.facts.topology != nil }
        let unknown = members.filter { node in
            !members.contains { other in
                other.index != node.index
                    && other.disk.facts.topology?.members.contains {
                        $0.peerAddress == node.listens
                    } ?? false
            }
        }
        for node in members { node.process?.book.seeds = unknown.map(\.listens) }
    }

    // MARK: Moving

    /// The nodes end, and each is where the next one was when it starts again.
    func exchangeAddresses(of moved: [Int]) {
        for index in moved { cluster.crash(index, losesPower: false) }
        let places = moved.map { cluster[$0].listens }
        for (place, index) in moved.enumerated() {
            cluster[index].listens = places[(place + 1) % places.count]
        }
    }

    /// Both end; the first is where the second was when it starts again, and that one nowhere
    /// near.
    func takeAddress(of other: Int, by index: Int, elsewhere: String) {
        cluster.crash(index, losesPower: false)
        cluster.crash(other, losesPower: false)
        cluster[index].listens = cluster[other].listens
        cluster[other].listens = elsewhere
    }
}
