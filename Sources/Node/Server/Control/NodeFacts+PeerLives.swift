internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletStorage

/// Which runs of this node and of the other members have met. It outlasts a restart of the whole
/// cluster, so that a member on an older directory is still noticed: see `PeerLives`.
extension NodeFacts {
    func store(_ meeting: PeerLives.Meeting, with peer: UniqueID) throws(StorageError) {
        try store([meeting.peerLife, meeting.ownLife], at: Self.key(of: peer))
    }

    /// Returns the latest meeting with each member, and deletes those with nodes that have left.
    func meetings(with members: [Member]) throws(StorageError) -> [UniqueID: PeerLives.Meeting] {
        var ids: [[UInt8]: UniqueID] = [:]
        for member in members { ids[Self.key(of: member.id)] = member.id }
        var meetings: [UniqueID: PeerLives.Meeting] = [:]
        var departed: [[UInt8]] = []
        let end = NodeFactKey.peerLives + [UInt8](repeating: 0xFF, count: 17)
        _ = try storage.scan(.meta, from: NodeFactKey.peerLives, to: end, limits: .unlimited) {
            key, value in
            let key = key.indices.map { key[$0] }
            let lives = Self.lives(in: value.indices.map { value[$0] })
            if let id = ids[key], lives.count == 2 {
                meetings[id] = PeerLives.Meeting(peerLife: lives[0], ownLife: lives[1])
            } else {
                departed.append(key)
            }
            return true
        }
        guard !departed.isEmpty else { return meetings }
        var batch = WriteBatch()
        for key in departed { batch.delete(key, in: .meta) }
        try write(batch)
        return meetings
    }

    /// The earlier runs of this node that the directory accounts for, oldest first.
    func pastLives() throws(StorageError) -> [UInt64] {
        let found = try storage.read(NodeFactKey.pastLives, from: .meta, mayBlock: true)
        guard case .found(let bytes) = found else { return [] }
        return Self.lives(in: bytes)
    }

    func store(pastLives: [UInt64]) throws(StorageError) {
        try store(pastLives, at: NodeFactKey.pastLives)
    }

    func runEnds() throws(StorageError) -> RunSequences {
        try decode(NodeFactKey.runEnds, RunSequences.init(from:)) ?? RunSequences()
    }

    func store(runEnds: RunSequences) throws(StorageError) {
        try put(NodeFactKey.runEnds, runEnds.encoded)
    }

    /// The record has each node's ID (16), and its `RunSequences` after their size (varint).
    func sequences(of members: [Member]) throws(StorageError) -> [UniqueID: RunSequences] {
        try decode(NodeFactKey.peerSequences) { reader throws(DecodingError) in
            var all: [UniqueID: RunSequences] = [:]
            while !reader.isAtEnd {
                let id = try UniqueID(from: &reader)
                var runs = ByteReader(try reader.readSized())
                if members.contains(where: { $0.id == id }) { all[id] = try .init(from: &runs) }
            }
            return all
        } ?? [:]
    }

    /// Without a sync: that would advance this node's own number, which the others would store in
    /// turn, without end.
    func store(sequences: [UniqueID: RunSequences]) throws(StorageError) {
        var value: [UInt8] = []
        for (id, runs) in sequences {
            id.encode(into: &value)
            value.appendSized(runs.encoded)
        }
        var batch = WriteBatch()
        batch.put(NodeFactKey.peerSequences, value, in: .meta)
        _ = try storage.write(batch, mayStall: true)
    }

    private func store(_ lives: [UInt64], at key: [UInt8]) throws(StorageError) {
        var value: [UInt8] = []
        for life in lives { value.appendBigEndian(life) }
        var batch = WriteBatch()
        batch.put(key, value, in: .meta)
        try write(batch)
    }

    private static func lives(in bytes: [UInt8]) -> [UInt64] {
        var reader = ByteReader(bytes)
        var lives: [UInt64] = []
        while let life = try? reader.readBigEndian(UInt64.self) { lives.append(life) }
        return lives
    }

    private static func key(of peer: UniqueID) -> [UInt8] {
        var key = NodeFactKey.peerLives
        peer.encode(into: &key)
        return key
    }
}
