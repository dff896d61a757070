internal import MartletEssentials
internal import MartletPlatform

/// Asks the members of one cluster for their figures, through whichever of them are there.
struct ClusterObserver {
    private let credentials: AdminClient
    /// Whom it was told to ask. The others are found through it.
    private let first: SocketAddress
    /// Admin ports of all members, the one that answered last before the others.
    private var addresses: [SocketAddress]
    /// Another cluster may get the address of a member that has gone.
    private var clusterID: String?
    /// The last of each member, by id.
    private var samples: [String: MemberSample] = [:]

    init(_ client: AdminClient) {
        credentials = client
        first = client.address
        addresses = [client.address]
    }

    /// Asks a member that has answered the last look for a change.
    func send(_ path: String, _ body: JSON) throws(Failure) {
        _ = try client(addresses[0]).send("POST", path, body: body)
    }

    /// - Parameter seconds: when that is.
    mutating func look(atSeconds seconds: Double) throws(Failure) -> ClusterReading {
        let status = try status()
        let members = status["members"]?.elements ?? []
        let before = samples
        samples = sample(members)
        var reading = ClusterReading(
            seconds: seconds, epoch: status["cluster"]?["epoch"]?.integer ?? 0,
            n: (status["cluster"]?["n_max"] ?? status["cluster"]?["n"])?.integer ?? 1, members: [])
        var loads: [MemberLoad?] = []
        for member in members {
            let id = member["id"]?.string ?? ""
            let sample = samples[id]
            let load = before[id].flatMap { earlier in
                sample.flatMap { MemberLoad(from: earlier, to: $0) }
            }
            loads.append(load)
            reading.members.append(
                ClusterReading.Member(
                    id: id, number: member["number"]?.integer ?? 0,
                    peerAddress: member["peer_address"]?.string ?? "",
                    zone: member["zone"]?.string ?? "", weight: member["weight"]?.integer ?? 0,
                    isLeaving: member["leaving"]?.bool ?? false,
                    isReady: sample?.isReady ?? false,
                    uptimeSeconds: sample?.uptimeSeconds, cpu: load?.cpuPercent,
                    requestsPerSecond: load?.requestsPerSecond, processors: sample?.processors,
                    dataBytes: sample?.dataBytes, diskPercent: sample?.diskPercent))
        }
        let told = reading.members.compactMap { samples[$0.id] }
        if told.count == members.count {
            reading.figures = Self.figures(told, loads.compactMap { $0 })
        }
        reading.obstacle = obstacle(status, reading)
        return reading
    }

    // MARK: Asking

    private func client(_ address: SocketAddress) -> AdminClient {
        credentials.at(address)
    }

    /// From a member that knows a leader, if there is one: who is cut off knows old things.
    private mutating func status() throws(Failure) -> JSON {
        var found: (address: SocketAddress, status: JSON)?
        var failure = Failure.failed("no member responds")
        for address in addresses {
            do throws(Failure) {
                let status = try AdminClient.parse(client(address).get("/v1/status"))
                guard let id = status["cluster"]?["id"]?.string, clusterID ?? id == id else {
                    continue
                }
                let isLed = status["consensus"]?["leader"]?.integer != nil
                if found == nil || isLed { found = (address, status) }
                if isLed { break }
            } catch {
                failure = error
            }
        }
        guard let found else { throw failure }
        clusterID = found.status["cluster"]?["id"]?.string
        let members = found.status["members"]?.elements ?? []
        let others = members.compactMap(client(found.address).address(of:))
        addresses = [found.address]
        for address in others + [first] where !addresses.contains(address) {
            addresses.append(address)
        }
        return found.status
    }

    private func sample(_ members: [JSON]) -> [String: MemberSample] {
        var samples: [String: MemberSample] = [:]
        for member in members where member["liveness"] != "lost" {
            guard let id = member["id"]?.string,
                let address = client(addresses[0]).address(of: member),
                // Who does not answer is told as being away.
                let answer = try? AdminClient.parse(client(address).get("/v1/metrics"))
            else { continue }
            samples[id] = MemberSample(answer)
        }
        return samples
    }

    // MARK: What it means

    /// Of all members together, each of which has told.
    private static func figures(
        _ samples: [MemberSample], _ loads: [MemberLoad]
    ) -> [Measure: Double] {
        var figures: [Measure: Double] = [
            .disk: samples.map(\.diskPercent).max() ?? 0,
            .keys: samples.reduce(0) { $0 + $1.keys } / Double(max(1, samples.count)),
        ]
        guard loads.count == samples.count else { return figures }
        figures[.requests] =
            loads.reduce(0) { $0 + $1.requestsPerSecond } / Double(max(1, loads.count))
        let cpus = loads.compactMap(\.cpu)
        if cpus.count == loads.count {
            let whole = cpus.reduce(0) { $0 + $1.whole }
            figures[.cpu] = 100 * cpus.reduce(0) { $0 + $1.used } / max(whole, 0.001)
        }
        let latencies = loads.reduce(LatencyBuckets()) { $0?.adding($1.latencies) }
        figures[.p99] = latencies?.milliseconds(of: 0.99)
        return figures
    }

    private func obstacle(
        _ status: JSON, _ reading: ClusterReading
    ) -> ClusterReading.Obstacle? {
        guard status["regions"] ?? .null == .null else { return .regions }
        let away = (status["members"]?.elements ?? []).filter { member in
            // Who is only suspected, and answers, is there.
            ["dead", "lost"].contains(member["liveness"]?.string) || member["reachable"] != true
                || samples[member["id"]?.string ?? ""] == nil
        }
        guard away.isEmpty else { return .away(away.compactMap { $0["number"]?.integer }) }
        guard status["consensus"]?["leader"]?.integer != nil else { return .leaderless }
        let isMoving = status["cluster"]?["moving"]?.bool ?? false
        guard !isMoving, !reading.members.contains(where: \.isLeaving) else { return .moving }
        let epochs = samples.values.map(\.epoch)
        return epochs.allSatisfy { $0 == reading.epoch } ? nil : .disagreement
    }
}
