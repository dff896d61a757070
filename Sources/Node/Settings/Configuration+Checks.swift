internal import MartletPlacement
public import MartletPlatform

extension Configuration {
    /// Checks what no single setting can: relations between values, and that nothing is open to
    /// strangers by accident. Made at the start, and before CONFIG SET takes effect.
    func check() throws(ConfigurationError) {
        try checkQuorums()
        try checkMemory()
        try checkRates()
        try checkAddresses()
        try checkTLS()
        try checkWitness()
        if isProtected { try checkProtection() }
    }

    private func checkQuorums() throws(ConfigurationError) {
        let quorums = [("r", r), ("w", w)].map { ($0.0, $0.1.count(of: n) ?? 0) }
        for (name, value) in quorums + [("pr", pr), ("pw", pw), ("dw", dw)] {
            guard value <= n else {
                throw .conflict(
                    name: name, reason: "'\(name)' is \(value), more than the \(n) replicas of 'n'")
            }
        }
        guard let shards, shards > partitions else { return }
        throw .conflict(
            name: "shards",
            reason: "'shards' is \(shards), more than the \(partitions) 'partitions'")
    }

    private func checkMemory() throws(ConfigurationError) {
        guard objectCachePercent + memtablePercent <= 90 else {
            throw .conflict(
                name: "memory-object-cache-percent",
                reason: "'memory-object-cache-percent' and 'memory-memtable-percent' add up to "
                    + "\(objectCachePercent + memtablePercent), which leaves less than 10 "
                    + "for the block cache")
        }
        // A command holds a key, an option or two and the value.
        try checkAtLeast(
            "command-max", commandBytesMax, "value-max and 1mb", valueBytesMax + 1 << 20)
        // A reply has a few bytes beside the value.
        try checkAtLeast(
            "client-output-limit", clientOutputBytesMax, "value-max and 64kb",
            valueBytesMax + 64 << 10)
        try checkAtLeast(
            "client-memory", clientMemoryBytesMax,
            "the larger of command-max and client-output-limit",
            max(commandBytesMax, clientOutputBytesMax))
    }

    private func checkRates() throws(ConfigurationError) {
        guard backgroundRateMin > backgroundRateMax else { return }
        let size = ByteSize(0...Int.max)
        throw .conflict(
            name: "background-rate-min",
            reason: "'background-rate-min' is \(size.format(backgroundRateMin)), more than "
                + "'background-rate-max' (\(size.format(backgroundRateMax)))")
    }

    private func checkAtLeast(
        _ name: String, _ value: Int, _ what: String, _ least: Int
    ) throws(ConfigurationError) {
        guard value < least else { return }
        let size = ByteSize(0...Int.max)
        throw .conflict(
            name: name,
            reason: "'\(name)' is \(size.format(value)), but must be at least \(what) "
                + "(\(size.format(least)))")
    }

    /// Every TCP address to bind, with the name of its setting.
    public var boundAddresses: [(setting: String, address: SocketAddress)] {
        listeners.compactMap(\.tcp).map { ("listen", $0) }
            + [("peer-listen", peerListen), ("admin-listen", adminListen)]
            + (sentinelListen.map { [("sentinel-listen", $0)] } ?? [])
    }

    private func checkAddresses() throws(ConfigurationError) {
        guard listeners.contains(where: { $0.tcp != nil }) else {
            throw .conflict(
                name: "listen",
                reason: "'listen' needs a TCP address, such as 127.0.0.1:7379: it is part of the "
                    + "node's entry in the topology")
        }
        for (index, listener) in listeners.enumerated()
        where listener.tcp?.port != 0 && listeners[..<index].contains(listener) {
            throw .conflict(name: "listen", reason: "'listen' has \(listener) twice")
        }
        let addresses = boundAddresses
        for (index, (name, address)) in addresses.enumerated() where address.port != 0 {
            for (other, otherAddress) in addresses.dropFirst(index + 1)
            where address == otherAddress {
                throw .conflict(
                    name: other, reason: "'\(name)' and '\(other)' are both \(address)")
            }
        }
        if peerListen.isWildcard, peerAdvertise == nil { throw undialledPeers }
    }

    public var undialledPeers: ConfigurationError {
        .conflict(
            name: "peer-advertise",
            reason: "'peer-listen' is \(peerListen), which other nodes cannot connect to: set "
                + "'peer-advertise' to an address that they can reach")
    }

    /// Protected mode: reachable from other machines only with a secret.
    private func checkProtection() throws(ConfigurationError) {
        for (name, address) in boundAddresses where !address.isLoopback {
            let (needed, secret) =
                name == "peer-listen" ? ("cluster-secret", clusterSecret) : ("password", password)
            guard !secret.isSet else { continue }
            throw .conflict(
                name: needed,
                reason:
                    "'\(name)' is \(address), which other machines can reach, but '\(needed)' is "
                    + "not set: set it, listen on 127.0.0.1, or use 'protected-mode no'")
        }
    }
}
