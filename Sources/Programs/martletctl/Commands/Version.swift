internal import MartletBuild
internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let version = Subcommand(
        name: "version", synopsis: "version",
        summary: "Show the versions of martletctl and of the node.",
        details: "Prints the version of this program, and of the node if it responds.",
        run: { invocation throws(Failure) in
            _ = try invocation.words(0...0)
            var node: String?
            var commit: String?
            do throws(Failure) {
                let status = try AdminClient.parse(try invocation.client.get("/v1/status"))
                node = status["node"]?["version"]?.string
                commit = status["node"]?["commit"]?.string
            } catch {
                // The own version is worth printing without a node, too.
                node = nil
            }
            if invocation.wantsJSON {
                let versions: JSON = [
                    "martletctl": .string(Release.version),
                    "node": node.map(JSON.string) ?? nil,
                    "martletctl_commit": .string(Build.commit),
                    "node_commit": commit.map(JSON.string) ?? nil,
                ]
                return versions.text + "\n"
            }
            let built = commit.map { " (commit \($0))" } ?? ""
            let line = node.map {
                "martlet \(Table.printable($0 + built)) at \(invocation.client.address)"
            }
            return versionLine + (line ?? "no response from \(invocation.client.address)") + "\n"
        })
}
