internal import MartletEssentials
public import MartletPlacement

// What a node knows of itself, in the meta family. On disk. Never reorder or reuse.
//
//     key "format-version"  u32 (big endian): see `FormatVersion`. Its place and shape never change
//     key "directory-witness"  says that the database is where it was written: `DirectoryStamp`
//     key "run-state"       whether the last run ended in order: see `ShutdownMarker`
//     key "node-id"         16 bytes: the node's identifier, drawn once
//     key "topology"        the newest topology adopted (Topology+Coding)
//     key "epoch-ceiling"   u64 (big endian), ms: no actor epoch given out is greater
//     key "trust-horizon"   u64 (big endian), ms: as of the last clean stop
//     key "raft-ballot"     the latest term and vote (Consensus, Raft+Coding)
//     key "raft-snapshot"   the topology that was agreed on when the log began
//     key "raft-entry" u64 (big endian)  an entry of the log, by its index
//     key "life"            u64 (big endian): the number of the latest run
//     key "founding"        present: this directory may found a cluster, and has not yet
//     key "provisional"     u64 (big endian), 1 on the founder and 2 on the others: present until
//                           every node of the founder's `join` list has answered
//     key "foreign-cluster" 16 bytes: the cluster whose members knew this node's address for one of
//                           theirs; present as long as this node must not serve its own cluster
//     key "unclean-starts"  u64 (big endian): starts after a run that had not ended in order
//     key "flush-begun"     u64 (big endian): the stamp of the last flush that came here
//     key "flush-mark" …    see `FlushMark`
//     key "stamp-mark" …    a bound of the timestamps that a shard has used (Engine, `StampMark`)
//     key "log-" …          partition logs (Engine, `LogRecords`)
//     key "txn-" …          prepared writes of transactions (Engine, `IntentRecord`)
//     key "ballot-" …       promises and accepted proposals (Engine, `BallotRecords`)
//     key "copy-" …         pages of unfinished copies of collections (Engine, `CopyMarker`)
//     key "restored"        the topology of the cluster whose backup this directory began with
//     key "gap" u16 (big endian)  present: the partition so named is unverified on this node
//     key "peer-life" 16 bytes  the runs of the node with this identifier, and of this node, that
//                           were last connected (u64 each, big endian)
//     key "past-lives"      the latest runs of this node that the directory accounts for (the same)
//     key "run-ends"        the sequence numbers at which those runs ended (`RunSequences`)
//     key "peer-sequences"  from feature level 7 on, those that the other members have reached
//     key "recount" u8      present: blocks of the family with this id were given up, and the next
//                           start counts its hint accounts or trees anew
//     key "promise"         epoch and attempt (u64 each, big endian) of a change of an empty
//                           cluster: writes are held until it is known whether it was made
//     key "script:" 40 bytes  a loaded script, by its SHA-1 in hexadecimal (Server, `ScriptTable`)
//     key "script-flush"    u64 (big endian), µs: the timestamp of the last SCRIPT FLUSH
//     key "functions"       the libraries of functions (Server, `FunctionCatalog`)
//     key "key-events"      what CONFIG SET gave notify-keyspace-events (Server, `KeyEventSetting`)
//     key "last-backup"     when the last backups were made (Server, `BackupHistory`)

/// Names of the records that a node keeps about itself, in `Family.meta`.
public enum NodeFactKey {
    public static let formatVersion = Array("format-version".utf8)
    public static let directoryWitness = Array("directory-witness".utf8)
    public static let runState = Array("run-state".utf8)
    public static let nodeID = Array("node-id".utf8)
    public static let topology = Array("topology".utf8)
    public static let epochCeiling = Array("epoch-ceiling".utf8)
    public static let trustHorizon = Array("trust-horizon".utf8)
    public static let uncleanStarts = Array("unclean-starts".utf8)
    public static let life = Array("life".utf8)
    public static let founding = Array("founding".utf8)
    public static let provisional = Array("provisional".utf8)
    public static let foreignCluster = Array("foreign-cluster".utf8)
    public static let flushBegun = Array("flush-begun".utf8)
    public static let promise = Array("promise".utf8)
    public static let restored = Array("restored".utf8)
    public static let raftBallot = Array("raft-ballot".utf8)
    public static let raftSnapshot = Array("raft-snapshot".utf8)
    public static let scriptFlush = Array("script-flush".utf8)
    public static let keyEvents = Array("key-events".utf8)
    public static let lastBackup = Array("last-backup".utf8)
    public static let functions = Array("functions".utf8)

    public static func script(sha: String) -> [UInt8] { Array("script:".utf8) + sha.utf8 }

    public static let pastLives = Array("past-lives".utf8)
    /// A node's identifier follows.
    public static let peerLives = Array("peer-life".utf8)
    /// The sequence numbers at which this node's runs have ended.
    public static let runEnds = Array("run-ends".utf8)
    /// Those that the other members have reached.
    public static let peerSequences = Array("peer-sequences".utf8)

    public static func recount(_ family: Family) -> [UInt8] {
        Array("recount".utf8) + [UInt8(family.rawValue)]
    }

    /// Sorts before all gaps, and is none.
    public static let gaps = Array("gap".utf8)

    public static func gap(_ partition: PartitionName) -> [UInt8] {
        var key = gaps
        key.appendBigEndian(partition.rawValue)
        return key
    }

    /// Sorts after all gaps, and is none.
    public static let gapsEnd = gaps + [0xFF, 0xFF, 0xFF]

    /// Of which partition the record tells; nil where it tells of none.
    public static func gap(in key: [UInt8]) -> PartitionName? {
        guard key.count == gaps.count + 2, key.starts(with: gaps) else { return nil }
        return PartitionName(
            rawValue: UInt16(key[key.count - 2]) << 8 | UInt16(key[key.count - 1]))
    }

    /// Sorts before all entries of the log, and is none.
    public static let raftEntries = Array("raft-entry".utf8)

    /// Entries of the log sort by their index.
    public static func raftEntry(_ index: UInt64) -> [UInt8] {
        var key = raftEntries
        key.appendBigEndian(index)
        return key
    }
}
