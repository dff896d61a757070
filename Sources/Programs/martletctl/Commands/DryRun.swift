internal import MartletEssentials
internal import MartletPlatform

extension CommandInvocation {
    /// The arguments without `--plan`.
    var changeWords: [String] { words.filter { $0 != "--plan" } }

    func changeWords(_ count: Int) throws(Failure) -> [String] {
        guard changeWords.count == count else {
            throw .usage("usage: martletctl \(command.synopsis)")
        }
        return changeWords
    }

    var isDryRun: Bool { words.contains("--plan") }

    /// Makes a change that may move partitions, or with `--plan` only shows what it would do.
    ///
    /// - Parameter query: names the change to `GET /v1/plan`.
    func change(
        method: String = "POST", _ path: String, body: JSON, query: KeyValuePairs<String, String>,
        describe: (JSON) -> String = TransferText.describePlan
    ) throws(Failure) -> String {
        let parameters = query.map { "\($0.key)=\(AdminClient.encoded($0.value))" }
        let request = ChangeRequest(
            method: method, path: path, body: body,
            dryRun: "/v1/plan?" + parameters.joined(separator: "&"))
        guard isDryRun else {
            return try show(confirmation.make(request, with: client), describe: describe)
        }
        return try show(request.dryRun) { report in
            guard report["dry_run"]?.bool == true else {
                return "Nothing was changed. This node's release cannot do a dry run.\n"
            }
            let losses = LossText(report)
            let refusal = report["refusal"]?.string.map {
                "It would be refused: \(Table.printable($0)).\n"
            }
            let verdict =
                refusal ?? losses.verdict ?? "It would be accepted, as far as this node knows.\n"
            return "Dry run: nothing was changed.\n" + verdict + losses.list + "\n"
                + TransferText.describe(report)
        }
    }
}
