/// Commands and categories of Redis 8.8, Valkey 9.1 and their bundled modules that Martlet lacks.
///
/// Rules that name one are kept without effect, so that existing ACL files load and typos do not.
enum ForeignNames {
    private static let names = Set(
        """
        acl|load acl|save arcount ardel ardelrange arget argetrange argrep arinfo arinsert
        arlastitems arlen armget armset arnext arop arring arscan arseek arset asking bgrewriteaof
        client|capa client|import-source clusterscan cluster|addslots cluster|addslotsrange
        cluster|bumpepoch cluster|cancelslotmigrations cluster|count-failure-reports
        cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslot cluster|flushslots
        cluster|forget cluster|getslotmigrations cluster|meet cluster|migrateslots cluster|migration
        cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot
        cluster|slot-stats cluster|syncslots commandlog debug failover hotkeys increx lolwut
        memory|malloc-stats migrate module|load module|loadex module|unload pfdebug pfselftest psync
        replconf replicaof script|show slaveof stralgo swapdb sync trimslots vadd vcard vdim vemb
        vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim xcfgset xidmprecord
        xnack @array @bloom @cms @cuckoo @tdigest @timeseries @topk
        """.split(whereSeparator: \.isWhitespace))
    private static let modulePrefixes = [
        "bf.", "cf.", "cms.", "ft.", "json.", "tdigest.", "topk.", "ts.",
    ]

    /// - Parameter target: in lower case. Any subcommand of a foreign command is foreign too.
    static func contains(_ target: [UInt8]) -> Bool {
        let text = target.text
        guard !target.hasSpaceOrNull else { return false }
        return names.contains(text[...]) || names.contains(text.prefix { $0 != "|" })
            || modulePrefixes.contains(where: text.hasPrefix)
    }
}
