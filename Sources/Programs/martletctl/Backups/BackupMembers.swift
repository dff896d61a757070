internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform

/// The members of a cluster, reached at their admin addresses.
final class BackupMembers: BackupTransport {
    private static let consistentLevel = 4

    private let region: String?
    private var status = JSON.null
    private var clients: [(number: Int, client: AdminClient)] = []
    private var progress = BackupProgress()

    /// - Parameter awaitsMoves: without a common instant, a moving partition may be in no part.
    /// - Parameter region: the only one whose members take part; nil for all.
    init(_ client: AdminClient, awaitsMoves: Bool, region: String? = nil) throws(Failure) {
        self.region = region
        while true {
            status = try AdminClient.parse(client.get("/v1/status"))
            // A plan that waits for an admin may do so for days.
            let isWaiting = ["staged", "paused"].contains(status["cluster"]?["plan"]?.string)
            guard awaitsMoves, !canCut, !isWaiting, status["cluster"]?["moving"] == true else {
                break
            }
            progress.say("waiting for rebalancing to finish (see 'martletctl transfers')")
            SystemClock.sleep(ms: 1000)
        }
        if let region, members.isEmpty { throw .failed("no member is in region '\(region)'") }
        for member in members
        where member["liveness"] != "lost"
            && !(canCut && member["reachable"] == false && member["self"] != true)
        {
            let number = member["number"]?.integer ?? 0
            guard let address = client.address(of: member) else {
                throw .failed(
                    "node \(number) has an invalid admin address: '\(member["admin_address"]?.string ?? "")'"
                )
            }
            if let other = clients.first(where: { $0.client.address == address }) {
                throw .failed(
                    "nodes \(other.number) and \(number) both have the admin address \(address): "
                        + "give each an 'admin-listen' or 'admin-advertise' that reaches it")
            }
            clients.append((number, client.at(address)))
        }
    }

    private var members: [JSON] {
        (status["members"]?.elements ?? []).filter {
            region == nil || $0["region"]?.string == region
        }
    }

    /// Whether the cluster makes backups of one instant.
    var canCut: Bool { featureLevel >= Self.consistentLevel }
    var featureLevel: Int { status["cluster"]?["feature_level"]?.integer ?? 0 }

    var cluster: String { status["cluster"]?["id"]?.string ?? "" }

    /// Reachable or not.
    var all: [Int] {
        members.filter { $0["liveness"] != "lost" }.compactMap {
            $0["number"]?.integer
        }
    }

    /// - Parameter isLocal: whether only the node that `martletctl` was pointed at takes part.
    func run(
        in directory: String, isLocal: Bool = false,
        _ body: (inout BackupRun) throws(BackupRun.Failure) -> String
    ) throws(Failure) -> String {
        defer { progress.end() }
        let nodes = clients.map(\.number).filter {
            !isLocal || $0 == status["node"]?["number"]?.integer
        }
        var run = BackupRun(directory, cluster: cluster, nodes: nodes, self)
        run.region = region
        do { return try body(&run) } catch { throw .failed(error.reason) }
    }

    // MARK: BackupTransport

    var newName: String { SystemClock.stamp }

    func pause(ms: Int, _ reports: [JSON]) {
        if !reports.isEmpty { progress.show(reports) }
        SystemClock.sleep(ms: UInt32(ms))
    }

    func ask(_ node: Int, _ method: String, _ order: JSON?) throws(BackupRun.Failure) -> JSON {
        guard let client = clients.first(where: { $0.number == node })?.client else {
            fatalError("node \(node) is not a member")
        }
        do throws(Failure) {
            let query = order?["operation"].map { "?operation=" + $0.text } ?? ""
            return try AdminClient.parse(
                client.send(method, "/v1/backup" + query, body: method == "GET" ? nil : order))
        } catch {
            switch error {
            case .usage(let reason), .failed(let reason): throw BackupRun.Failure(reason)
            }
        }
    }
}
