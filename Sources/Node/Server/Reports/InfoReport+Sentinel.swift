internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings

/// `INFO` on the sentinel port. Clients recognize a sentinel by its `redis_mode`.
extension InfoReport {
    func sentinelText(_ names: ArraySlice<[UInt8]>) -> String {
        let replaced = [
            "redis_mode": "sentinel", "tcp_port": "\(configuration.sentinelListen?.port ?? 0)",
        ]
        var sections: [(title: String, lines: [Line])] = Section.wanted(names)
            .filter([Section.server, .clients, .stats, .cpu].contains)
            .map { ($0.title, lines($0).map { ($0.name, replaced[$0.name] ?? $0.value) }) }
        let wanted = names.map { String(decoding: $0, as: UTF8.self).lowercased() }
        if wanted.isEmpty
            || wanted.contains(where: ["sentinel", "default", "all", "everything"].contains)
        {
            sections.append(("Sentinel", sentinel))
        }
        return Self.text(sections)
    }

    private var sentinel: [Line] {
        let view = ClusterView(
            services.addresses.current(shard.topology), own: shard.number, ownHost: "127.0.0.1",
            isReachable: shard.canReach)
        guard !configuration.isClusterMode,
            let service = SentinelService(view, shard.clients, services)
        else { return [("sentinel_masters", "0")] }
        return [("sentinel_masters", "1"), ("sentinel_tilt", "0"), ("master0", service.summary)]
    }
}
