internal import Essentials
internal import Membership
internal import Records
internal import Storage

/// The latest run that this node has met of each other member. It outlasts a restart of the whole
/// cluster, so that a member on an older directory is still noticed: see `PeerLives`.
extension NodeFacts {
    func store(life: UInt64, of peer: UniqueID) throws(StorageError) {
        var value: [UInt8] = []
        value.appendBigEndian(life)
        var batch = WriteBatch()
        batch.put(Self.key(of: peer), value, in: .meta)
        try write(batch)
    }

    /// Returns those of the members, and deletes those of nodes that have left.
    func peerLives(of members: [Member]) throws(StorageError) -> [UniqueID: UInt64] {
        var keys: [[UInt8]] = []
        let end = NodeFactKey.peerLives + [UInt8](repeating: 0xFF, count: 17)
        _ = try storage.scan(.meta, from: NodeFactKey.peerLives, to: end, limits: .unlimited) {
            key, _ in
            keys.append(key.indices.map { key[$0] })
            return true
        }
        let ids = Dictionary(uniqueKeysWithValues: members.map { (Self.key(of: $0.id), $0.id) })
        var lives: [UniqueID: UInt64] = [:]
        var batch = WriteBatch()
        for key in keys {
            if let id = ids[key] {
                lives[id] = try number(key)
            } else {
                batch.delete(key, in: .meta)
            }
        }
        if lives.count < keys.count { try write(batch) }
        return lives
    }

    private static func key(of peer: UniqueID) -> [UInt8] {
        var key = NodeFactKey.peerLives
        peer.encode(into: &key)
        return key
    }
}
