internal import MartletMembership

extension Setting {
    static let regions: [Setting] = [
        Setting(
            .regions, "region", \.region, RegionName(), default: Region.defaultName,
            "data center of this node",
            """
            Each region that `martletctl region add` has added stores n replicas of every key. A
            node of any other region stores nothing, and forwards its clients' commands. The value
            is used when the node joins; a node that names none joins the cluster's only region.
            If that is still called 'default', restarting one member with a name renames it.
            """),
        Setting(
            .regions, "witness", \.isWitness, Flag(), default: "no",
            "vote in Raft, but store no data",
            """
            A witness at a third site lets a cluster of two regions change its topology after it
            has lost one of them. It needs a 'region' of its own, and 'join'. It counts in no read
            or write quorum. The value is used when the node joins.
            """),
        Setting(
            .regions, "wan-compression", \.wanCompression, Choice(), default: "none",
            isChangeable: true,
            "compression of the traffic to other regions",
            """
            Applies to what this node sends; every node can read all three. Each batch of messages
            is compressed by itself, so the gain grows with the load. zstd saves more than lz4, and
            takes more processor time on the shards.
            """),
        Setting(
            .regions, "wan-rate-max", \.wanRateMax,
            Automatic(ByteSize(256 << 10...64 << 30), word: "none"), default: "none",
            isChangeable: true,
            "maximum bytes per second that this node sends to other regions",
            """
            Counted after compression. Probes and Raft are exempt, and clients' requests go before
            hinted handoff, anti-entropy and streaming. Writes that would wait for more than 250 ms
            become hints, so the replication lag grows, and requests that need another region fail.
            """),
    ]
}

private struct RegionName: SettingType {
    let placeholder = "NAME"
    let rule = "1 to \(Region.nameSizeMax) letters, digits, '-', '_' or '.'"

    func parse(_ text: String) -> String? { Region.defect(ofName: text) == nil ? text : nil }
    func format(_ value: String) -> String { value }
}

extension Configuration {
    func checkWitness() throws(ConfigurationError) {
        guard isWitness, region == Region.defaultName else { return }
        throw .conflict(
            name: "region",
            reason: "'witness' is yes, but 'region' is not set: name the witness's own site, as in "
                + "'--region third'")
    }
}
