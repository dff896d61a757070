internal import MartletEssentials
internal import MartletPlatform

/// `config set` or `config rewrite`, for one node or for all.
struct ConfigChange {
    let method: String
    let path: String
    let body: JSON
    /// One node's answer as a line of text.
    let describe: (JSON) -> String

    func runOnOne(_ invocation: CommandInvocation) throws(Failure) -> String {
        try invocation.show(try invocation.client.send(method, path, body: body)) {
            "\(describe($0))\nOnly this one node was changed; --all changes every node.\n"
        }
    }

    /// A failure on one node does not stop the others. It fails the command, which then names the
    /// nodes that were changed and those that were not.
    func runOnAll(_ invocation: CommandInvocation) throws(Failure) -> String {
        let status = try AdminClient.parse(invocation.client.get("/v1/status"))
        let members = (status["members"]?.elements ?? []).filter { $0["liveness"] != "lost" }
        var answers: [(number: Int, answer: JSON)] = []
        var failures: [String] = []
        for member in members {
            let number = member["number"]?.integer ?? 0
            do throws(Failure) {
                answers.append((number, try send(to: member, invocation.client)))
            } catch {
                switch error {
                case .failed(let reason), .usage(let reason):
                    failures.append("node \(number): \(reason)")
                }
            }
        }
        guard failures.isEmpty else {
            let numbers = answers.map { String($0.number) }.joined(separator: ", ")
            throw .failed(
                "done on \(answers.count) of \(members.count) nodes"
                    + (answers.isEmpty ? "" : " (\(numbers))")
                    + "; failed on " + failures.joined(separator: "; "))
        }
        guard invocation.wantsJSON else {
            return answers.map { "node \($0.number): \(describe($0.answer))\n" }.joined()
        }
        let nodes: [JSON] = answers.map {
            .object([JSON.Member("number", .integer($0.number))] + $0.answer.members)
        }
        return JSON.object([JSON.Member("nodes", .array(nodes))]).text + "\n"
    }

    private func send(to member: JSON, _ client: AdminClient) throws(Failure) -> JSON {
        guard let address = client.address(of: member) else {
            throw .failed("its admin address is unknown")
        }
        // Two members may advertise the same address, or another process may have taken it.
        let other = client.at(address)
        if member["self"]?.bool != true {
            let members = try AdminClient.parse(other.get("/v1/status"))["members"]?.elements ?? []
            guard members.first(where: { $0["self"]?.bool == true })?["id"] == member["id"] else {
                throw .failed("another node responds at \(address): set its 'admin-advertise'")
            }
        }
        return try AdminClient.parse(other.send(method, path, body: body))
    }
}
