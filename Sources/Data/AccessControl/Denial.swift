public import MartletCommands
public import MartletRESP

/// Why a user may not run a command. The texts are those of Redis 7.0.
public enum Denial: Sendable, Equatable {
    case command(CommandID)
    /// The first key that is not allowed, and its index among the arguments.
    case key([UInt8], index: Int)
    /// A `BY` or `GET` pattern of `SORT`, which needs read access to all keys.
    case pattern([UInt8], index: Int, isWeight: Bool)
    /// The first channel or channel pattern that is not allowed.
    case channel([UInt8], index: Int)

    /// The `reason` of an entry of `ACL LOG`.
    public var reason: String {
        switch self {
        case .command: "command"
        case .key, .pattern: "key"
        case .channel: "channel"
        }
    }

    /// The name of the command, the key or the channel.
    public var object: [UInt8] {
        switch self {
        case .command(let id): [UInt8](CommandTable.spec(id).name)
        case .key(let key, _), .pattern(let key, _, _), .channel(let key, _): key
        }
    }

    public var reply: Reply {
        if case .pattern(_, _, let isWeight) = self {
            let option = isWeight ? "BY" : "GET"
            return .error(
                "ERR \(option) option of SORT denied due to insufficient ACL permissions.")
        }
        let action =
            switch self {
            case .command: "run the '\(object.text)' command"
            case .key, .pattern: "access one of the keys used as arguments"
            case .channel: "access one of the channels used as arguments"
            }
        return .error("NOPERM this user has no permissions to \(action)")
    }

    /// For a command that was allowed when it was queued.
    public var replyInTransaction: Reply {
        let action =
            switch self {
            case .command: "execute the command or subcommand"
            case .key, .pattern: "touch the specified keys"
            case .channel: "access one of the channels used as arguments"
            }
        return .error(
            "NOPERM ACLs rules changed between the moment the transaction was accumulated and the "
                + "EXEC call. This command is no longer allowed for the following reason: "
                + "no permission to \(action)")
    }

    /// For a command that a script calls.
    public var replyInScript: Reply {
        let action =
            switch self {
            case .command: "run this command or subcommand"
            case .key, .pattern:
                "access at least one of the keys mentioned in the command arguments"
            case .channel: "publish to the channel mentioned in the command"
            }
        return .error("ERR The user executing the script can't \(action)")
    }

    public var replyToDryRun: Reply {
        let verb = if case .command = self { "run" } else { "access" }
        let head = [UInt8]("This user has no permissions to \(verb) the '")
        return .bulk(head + object + [UInt8]("' \(reason)"))
    }

    /// Of the denials by several selectors, the one that got furthest is reported.
    var progress: Int {
        switch self {
        case .command: -1
        case .key(_, let index), .pattern(_, let index, _), .channel(_, let index): index
        }
    }
}
