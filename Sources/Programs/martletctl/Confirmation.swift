internal import MartletEssentials
internal import MartletPlatform

/// Who agrees to a change that loses data or redundancy.
enum Confirmation {
    /// `--yes`.
    case given
    /// A person, who is shown a question and returns a line; nil at the end of the input.
    case terminal(ask: (String) -> String?)
    /// Nobody: a script goes on, and is warned.
    case unattended(warn: (String) -> Void)

    /// Makes a change, once whoever is there has agreed to what it loses.
    ///
    /// - Returns: the node's response.
    func make(_ change: ChangeRequest, with client: AdminClient) throws(Failure) -> [UInt8] {
        if case .terminal(let ask) = self,
            let question = try Self.question(
                about: try AdminClient.parse(client.get(change.dryRun)))
        {
            let answer = ask(question)?.lowercased().filter { !$0.isWhitespace }
            guard answer == "y" || answer == "yes" else {
                throw .failed("not confirmed: nothing was changed")
            }
        }
        let response = try client.send(change.method, change.path, body: change.body)
        if case .unattended(let warn) = self {
            LossText(try AdminClient.parse(response)).messages.forEach(warn)
        }
        return response
    }

    /// Nil if the change loses nothing.
    private static func question(about dryRun: JSON) throws(Failure) -> String? {
        // Sent all the same, it could pass a moment later, and nobody would have been asked.
        if let refusal = (dryRun["refusal"] ?? dryRun["obstacle"])?.string {
            throw .failed(refusal)
        }
        guard dryRun["losses"] != nil else {
            return "This node's release cannot say what the change loses. Continue? [y/N] "
        }
        let losses = LossText(dryRun)
        return losses.summary.map {
            "This change \($0):\n" + losses.list + TransferText.describeWarnings(dryRun)
                + "Continue? [y/N] "
        }
    }
}

/// A request that changes the cluster, and the path that only shows what it would do.
struct ChangeRequest {
    var method = "POST"
    let path: String
    let body: JSON
    let dryRun: String
}

/// The `losses` in the response to a change or to its dry run.
struct LossText {
    private let losses: [JSON]

    init(_ report: JSON) { losses = report["losses"]?.elements ?? [] }

    var messages: [String] { losses.map { Table.printable($0["message"]?.string ?? "") } }

    var list: String { messages.map { "- \($0)\n" }.joined() }

    /// "loses data" or "loses redundancy"; nil if nothing is lost.
    var summary: String? {
        guard !losses.isEmpty else { return nil }
        return losses.contains { $0["kind"] == "data" } ? "loses data" : "loses redundancy"
    }

    /// The verdict on a dry run that loses something.
    var verdict: String? {
        summary.map { "This change \($0). On a terminal it asks first, unless --yes is given.\n" }
    }
}
