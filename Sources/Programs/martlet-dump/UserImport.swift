internal import MartletAccessControl
internal import MartletClient
internal import MartletCommands
internal import MartletEssentials
internal import MartletPlatform

/// The users of an ACL file, each of which replaces the one with its name.
struct UserImport {
    private var users: [(name: String, rules: [String])] = []

    /// Fails with all invalid lines.
    init(_ path: String) throws {
        var problems: [String] = []
        for (index, line) in try TextFile.lines(at: path).enumerated() {
            let words = line.split { $0 == " " || $0 == "\t" }.map(String.init)
            guard words.first?.hasPrefix("#") == false else { continue }
            do { try add(words) } catch {
                problems.append("\(path):\(index + 1): \(error.text)".printable)
            }
        }
        guard problems.isEmpty else {
            throw Failure.failed((["no user was imported"] + problems).joined(separator: "\n"))
        }
    }

    private mutating func add(_ words: [String]) throws(CommandFailure) {
        guard words.count >= 2, words[0] == "user" else {
            throw CommandFailure("expected 'user NAME RULE...'")
        }
        let (name, rules) = (words[1], ["reset"] + words[2...])
        guard !users.contains(where: { $0.name == name }) else {
            throw CommandFailure("the user is defined twice")
        }
        _ = try UserDirectory().update(Array(name.utf8), rules: rules.map { Array($0.utf8) }) {
            Cryptography.sha256($0)
        }
        users.append((name, rules))
    }

    /// Prints a summary, and returns whether the cluster has accepted every user.
    func run(_ configuration: Martlet.Configuration, wantsJSON: Bool) async throws -> Bool {
        let client = try Martlet(configuration)
        // The file may take away this program's own permissions.
        let own = configuration.user ?? "default"
        var (count, refused) = (0, Omissions())
        for (name, rules) in users.filter({ $0.name != own }) + users.filter({ $0.name == own }) {
            do {
                _ = try await client.command(words: (["ACL", "SETUSER", name] + rules) as [String])
                count += 1
            } catch let error as ClientError
                where error.code.rawValue == "ERR" && error.outcome == .notDone
            {
                refused.note(error.message, name: Array(name.utf8))
            } catch {
                throw Failure.failed("after \(count) users, at '\(name)': \(error)".printable)
            }
        }
        let json: JSON = ["users": .integer(count), "skipped": refused.json]
        let lines = wantsJSON ? [json.text] : ["Imported \(count) users."] + refused.lines
        CommandLineTool.write(lines.joined(separator: "\n") + "\n")
        return !refused.isPartial
    }
}
