/// The names that rules and faults have in JSON, where those of earlier releases must stay.
enum JSONNames {
    /// An excuse's name begins with that of its rule and a colon.
    static func of(_ name: String) -> String {
        let head = String(name.prefix { $0 != ":" })
        return (released[head] ?? head) + name.dropFirst(head.count)
    }

    private static let released = [
        "quorum errors justified": "refusals as asked",
        "causal order": "later wins",
        "connection order": "in their order",
        "moved data cleaned up": "given up is gone",
        "move stages in order": "stages wait",
        "actor changes justified": "doubts have reasons",
        "fallback reads justified": "nobody guesses",
        "unique dots": "no dot twice",
        "monotonic timestamps": "stamps grow",
        "forwarded at most once": "begun once, in time",
        "all requests answered": "everybody answered",
        "one topology per epoch": "one topology an epoch",
        "topology changes match replies": "changes as answered",
        "effects in order": "in their turn",
        "scans complete": "scans whole",
        "Merkle trees match data": "trees are the data's",
        "purged TTLs end": "old deadlines end",
        "anti-entropy converges": "replicas heal unread",
        "all members reachable": "everybody is seen",
        "quiescence": "comes to rest",
        "tombstones purged": "tombstones go",
        "anti-entropy finishes": "replicas compare",
        "available after faults": "everything works again",
        "messages duplicated": "messages doubled",
        "event loop stall": "loop stands still in a pass",
        "process stall": "process stands still in a pass",
        "pause beyond all timeouts": "pause past all patience",
        "shard count changed": "other number of loops",
        "disk restored": "disk put back",
        "weight changed": "another weight",
        "zone changed": "another zone",
        "n changed": "another n",
        "keyspace policy changed": "another keyspace policy",
        "keyspace replication factor changed": "another n of a keyspace",
        "leader receives nothing": "leader hears nobody",
        "leader's messages lost": "leader not heard",
        "leadership transfer requested": "leader asked to hand over",
        "leadership transfer": "leader hands over",
        "random voter change": "voter changed at will",
        "crash after an acknowledgement": "crash after a confirmation",
        "random network partition": "two random groups",
        "network partition at a voter change": "two groups at a change of voters",
        "new leader with uncommitted entries": "new leader with open entries of earlier terms",
        "scans abandoned": "scans given up",
        "backups consistent": "backups whole",
        "unchecked": "nobody",
        "plain commands, with a known writer": "plain commands, written by somebody",
        "plain commands, not superseded": "plain commands, not replaced",
        "fallbackCommands": "standIns", "fallbackWrites": "standInWrites",
        "keysCleanedUp": "keysShed", "recordsRepaired": "recordsHealed",
        "treeRequests": "treeQuestions",

    ]
}
