internal import MartletEssentials
internal import MartletPlatform

extension Subcommand {
    static let config = Subcommand(
        name: "config", synopsis: "config get|set|rewrite ...",
        summary: "Show or change settings on one node, or change them on all.",
        details: """
            config get [PATTERN]           Prints the settings that match, such as 'slowlog-*'.
            config set [--all] NAME VALUE  Changes a setting until the node restarts.
            config rewrite [--all]         Saves the current settings in the configuration file.

            Settings are per node. With --all, the command goes to the admin port of every member;
            if some fail, the others keep the change and the exit status is 1. Settings are
            described in martlet.conf. Some can only be changed by a restart.
            """,
        run: { invocation throws(Failure) in
            let words = invocation.words.filter { $0 != "--all" }
            let isForAll = words.count < invocation.words.count
            switch words.first {
            case "get" where words.count <= 2 && !isForAll:
                return try ConfigText.get(words.count > 1 ? words[1] : "*", invocation)
            case "set" where words.count == 3:
                return try ConfigText.set(words[1], words[2], isForAll: isForAll, invocation)
            case "rewrite" where words.count == 1:
                return try ConfigText.rewrite(isForAll: isForAll, invocation)
            default:
                throw .usage(
                    "usage: martletctl config get [PATTERN] | set [--all] NAME VALUE | "
                        + "rewrite [--all]")
            }
        })
}

private enum ConfigText {
    static func get(
        _ pattern: String, _ invocation: CommandInvocation
    ) throws(Failure) -> String {
        let path = "/v1/config?pattern=" + AdminClient.encoded(pattern)
        return try invocation.show(path) { answer throws(Failure) in
            let settings = answer["settings"]?.elements ?? []
            guard !settings.isEmpty else { throw .failed("no setting matches '\(pattern)'") }
            var table = Table([("setting", .left), ("value", .left)])
            for setting in settings {
                table.append([setting["name"]?.string ?? "", setting["value"]?.string ?? ""])
            }
            return table.text
        }
    }

    static func set(
        _ name: String, _ value: String, isForAll: Bool, _ invocation: CommandInvocation
    ) throws(Failure) -> String {
        let body: JSON = ["name": .string(name), "value": .string(value)]
        let change = ConfigChange(method: "PUT", path: "/v1/config", body: body) { answer in
            let value = Table.printable(answer["value"]?.string ?? "")
            return "\(Table.printable(name)) is now \(value.isEmpty ? "empty" : value)"
        }
        return isForAll ? try change.runOnAll(invocation) : try change.runOnOne(invocation)
    }

    static func rewrite(isForAll: Bool, _ invocation: CommandInvocation) throws(Failure) -> String {
        let change = ConfigChange(method: "POST", path: "/v1/config/rewrite", body: [:]) {
            "wrote \(Table.printable($0["path"]?.string ?? ""))"
        }
        return isForAll ? try change.runOnAll(invocation) : try change.runOnOne(invocation)
    }
}
