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

    /// Makes a change that moves partitions, or with `--plan` only shows what it would do.
    ///
    /// - Parameter query: names the change to `GET /v1/plan`.
    func change(
        _ path: String, body: JSON, query: KeyValuePairs<String, String>
    ) throws(Failure) -> String {
        guard words.contains("--plan") else {
            let answer = try client.send("POST", path, body: body)
            return try show(answer, describe: TransferText.describePlan)
        }
        let parameters = query.map { "\($0.key)=\(AdminClient.encoded($0.value))" }
        return try show("/v1/plan?" + parameters.joined(separator: "&")) { report in
            guard report["dry_run"]?.bool == true else {
                return "Nothing was changed. This node's release cannot do a dry run.\n"
            }
            let verdict =
                report["refusal"]?.string.map { "It would be refused: \(Table.printable($0)).\n" }
                ?? "It would be accepted, as far as this node knows.\n"
            return "Dry run: nothing was changed.\n" + verdict + "\n"
                + TransferText.describe(report)
        }
    }
}
