internal import MartletPlacement

extension Setting {
    static let replication: [Setting] = [
        Setting(
            .replication, "n", \.n, Count(1...9), default: "3", agreement: .founded,
            "replication factor",
            """
            A cluster with fewer than n nodes keeps one replica on each node. Storage, write traffic
            and repair work grow with n. With majority quorums, 3 tolerates one failed node and 5
            tolerates two. Change it in a running cluster with `martletctl replicas`, or for a key
            prefix with `martletctl keyspace`.
            """),
        Setting(
            .replication, "r", \.r, ReplicaQuorum(), default: "QUORUM", isChangeable: true,
            agreement: .same,
            "read quorum: replicas that must answer a read",
            """
            QUORUM is a majority of the key's n. With r + w > n, a read sees every acknowledged
            write, unless fallback nodes took part (see 'pr' and 'pw'). The node warns about smaller
            quorums. With 1, reads are faster but may be stale. At most n, and capped at the number
            of replicas that the key has. Overridden by a keyspace (`martletctl keyspace`), by
            CONSISTENCY for one connection, and by DGET or DCALL for one command.
            """),
        Setting(
            .replication, "w", \.w, ReplicaQuorum(allowsEach: true), default: "QUORUM",
            isChangeable: true, agreement: .same,
            "write quorum: replicas that must store a write",
            """
            Every write is sent to all n replicas and acknowledged once w have stored it, counting
            fallback nodes. QUORUM is a majority of the key's n. With 1, an acknowledged write is
            lost if that one disk fails before the write is replicated. At most n, and capped at the
            number of replicas that the key has. Overridden by a keyspace (`martletctl keyspace`),
            by CONSISTENCY for one connection, and by DPUT or DCALL for one command. EACH waits for
            a majority in every region; in a cluster of one region it is QUORUM.
            """),
        Setting(
            .replication, "pr", \.pr, Count(0...9), default: "0", isChangeable: true,
            agreement: .same,
            "primaries required in a read quorum",
            """
            0 lets fallback nodes answer for unreachable primaries.
            """),
        Setting(
            .replication, "pw", \.pw, Count(0...9), default: "0", isChangeable: true,
            agreement: .same,
            "primaries required in a write quorum",
            """
            0 keeps writes available while primaries are unreachable (sloppy quorum). With pr + pw >
            n, reads see all acknowledged writes even during a network partition, and the minority
            side rejects requests.
            """),
        Setting(
            .replication, "dw", \.dw, Count(0...9), default: "0", isChangeable: true,
            agreement: .same,
            "replicas that must fsync a write before it is acknowledged",
            """
            With 'wal-sync always' all w replicas do, so this matters only if 'wal-sync' is an
            interval.
            """),
        Setting(
            .replication, "consistency-mode", \.consistencyMode,
            Choice(among: ConsistencyMode.ofNodes),
            default: "ordered",
            agreement: .same,
            "whether commands on a key are serialized across nodes",
            """
            With 'ordered', commands are linearizable while a majority of their key's primaries
            takes part. With 'available' they cost less, but two racing SET NX may both succeed.
            Both stay writable when nodes fail. Overridden by a keyspace (`martletctl keyspace`).
            """),
        Setting(
            .replication, "pipeline-order", \.pipelineOrder, Choice<PipelineOrder>(),
            default: "connection", isChangeable: true,
            "which pipelined commands take effect in the order sent",
            """
            With 'connection' all do, as in Redis. With 'key' only those on the same key do, and
            pipelines that write several keys are faster. A connection can choose for itself with
            CLIENT PIPELINE-ORDER.
            """),
        Setting(
            .replication, "request-timeout-ms", \.chosenTimeoutMs,
            Automatic(TimeSpan(.milliseconds, 10...600_000)), default: "auto", isChangeable: true,
            "time that a request waits for its replicas",
            """
            After it, and 'stall-wait-ms', the client gets -NOQUORUM with the number that answered.
            A write that timed out may still take effect. Lock leases and retries scale with it.
            'auto' is 1000, followed by the stall wait. If it is too low, short disk or network
            stalls become errors; if it is too high, a failed node's locks last longer.
            """
        ).showing(\.requestTimeoutMs),
        Setting(
            .replication, "stall-wait-ms", \.stallWaitMs,
            Automatic(TimeSpan(.milliseconds, 0...600_000)), default: "auto", isChangeable: true,
            "further time that a request waits for stalled replicas",
            """
            Many Redis programs exit on -NOQUORUM, so a command waits this much longer for replicas
            that are slow, paused or cut off. It does not wait for those that refuse connections,
            or if it has a TIMEOUT of its own. 'auto' is 15000 while 'request-timeout-ms' is 'auto',
            and 0 otherwise. If it is too high, clients learn late of a lasting outage.
            """),
        Setting(
            .replication, "clock-drift-max-ms", \.clockDriftMsMax,
            TimeSpan(.milliseconds, 10...86_400_000), default: "60000", isChangeable: true,
            agreement: .same,
            "maximum offset of a node's clock from the cluster clock",
            """
            Expiry times and timestamps follow a clock that the members agree on. A node whose wall
            clock is further from it coordinates no commands, and timestamps further in the future
            are rejected, so that one wrong clock cannot win every conflict. Keep it above the error
            that NTP leaves, or healthy nodes reject commands.
            """),
        Setting(
            .replication, "context-actors-max", \.contextActorsMax, Count(10...1000),
            default: "50", agreement: .same,
            "maximum number of actors in a key's causal context",
            """
            A key gains one actor for each node that coordinates a write to it, and one more each
            time such a node writes it after a restart. Above this limit the oldest actors are
            pruned (martlet_context_actors_pruned_total). If it is too low, overwritten values may
            reappear as siblings; if it is too high, records grow large.
            """),
        Setting(
            .replication, "hint-bytes-max", \.hintBytesMax, ByteSize(1 << 20...1 << 44),
            default: "1gb", isChangeable: true,
            "disk space for hinted handoff",
            """
            Writes for an unreachable member are stored as hints and delivered when it returns.
            Repeated writes to a key share one hint. Above this limit the oldest hints are dropped,
            a partition at a time, which is logged and counted; anti-entropy then repairs those
            partitions. Hints of writes that no replica has are never dropped: once they fill the
            limit, such writes are rejected. The space is in addition to the node's own data.
            """),
        Setting(
            .replication, "hint-age-max", \.hintAgeSecondsMax, TimeSpan(.seconds, 60...31_536_000),
            default: "604800", isChangeable: true,
            "maximum age of a hint",
            """
            Older hints are dropped, a partition at a time, unless they may have writes that no
            replica has. The default is a week, enough to repair a machine.
            """),
        Setting(
            .replication, "journal-bytes-max", \.journalBytesMax, ByteSize(1 << 16...1 << 44),
            default: "1gb", isChangeable: true,
            "disk space for the change stream",
            """
            A node journals the names of the changed keys of keyspaces that have 'changes' set.
            Above this limit it drops the oldest entries before their retention ends, and a
            consumer that has not read them gets RESYNC. Each shard has an equal part.
            """),
        Setting(
            .replication, "anti-entropy-period", \.antiEntropySeconds,
            TimeSpan(.seconds, 1...604_800), default: "300", isChangeable: true,
            "interval between Merkle tree comparisons",
            """
            Each pair of replicas compares each partition at least this often, and soon after one of
            them was unreachable. If nothing differs, that costs one small request and its response.
            Missing keys are sent at the background rate.
            """),
        Setting(
            .replication, "scrub-period", \.scrubSeconds, TimeSpan(.seconds, 3600...31_536_000),
            default: "1209600", isChangeable: true,
            "time for one full scrub of the stored data",
            """
            Every record is read and verified once in this time, at an even rate. Corrupt records
            are repaired from other replicas. The first round after a start reads at least 200 KB a
            second.
            """),
        Setting(
            .replication, "purge-rest", \.purgeRestSeconds, TimeSpan(.seconds, 10...31_536_000),
            default: "60", isChangeable: true,
            "minimum time a tombstone is kept before it is purged",
            """
            A tombstone is purged only when every replica has it and no member holds older hints,
            however long that takes. This delay covers messages still in flight, so it must be
            longer than any request.
            """),
    ]
}
