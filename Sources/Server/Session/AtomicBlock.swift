internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP

/// The commands of a `MULTI` block as transactions.
///
/// All commands on keys form one transaction, and those that neither depend on nor change a key run
/// after it. Any other command, such as `FLUSHDB` or `KEYS`, splits the block in two.
struct AtomicBlock {
    /// The commands of one transaction.
    struct Part {
        var places: [Int] = []
        var items: [CommandList.Item] = []
        /// Each takes the place of the item at its index when the transaction starts.
        var scripts: [(index: Int, call: ScriptCall)] = []
        var keys: Set<TransactionKey> = []
        var mayWrite = false
    }

    enum Step {
        case transaction(Part)
        case command(Int)
    }

    /// The first is always a transaction, which checks the watched keys. It may be empty.
    private(set) var steps: [Step] = []
    /// Of all parts.
    private(set) var keys: Set<TransactionKey> = []
    private(set) var hasScripts = false

    /// Nil if some command cannot run in a transaction, or there are too many keys.
    init?(_ commands: [QueuedTransaction.Command], in initial: Database, keysMax: Int) {
        var (part, later, database) = (Part(), [Int](), initial)
        for (place, command) in commands.enumerated() {
            guard command.consistency == nil else { return nil }
            let invocation = Invocation.interpret(arguments: command.words)
            if case .session(let id, _) = invocation, !id.runsScript {
                later.append(place)
                if id == .select {
                    database = (try? Database(argument: command.words[1])) ?? database
                } else if !TransactionScript.independent.contains(id) {
                    end(&part, &later)
                }
                continue
            }
            var item = Self.item(invocation, command.id, in: database)
            if case .session(let id, let words) = invocation {
                do throws(ScriptFailure) {
                    let call = try ScriptCall(id, words, in: database)
                    part.scripts.append((part.items.count, call))
                    (item, hasScripts) = (.failure(.null), true)
                } catch {
                    item = .failure(error.reply)
                }
            }
            guard let item else { return nil }
            let named = CommandTable.keys(in: command.words).map {
                TransactionKey($0, in: database)
            }
            part.places.append(place)
            part.items.append(item)
            part.keys.formUnion(named)
            part.mayWrite = part.mayWrite || !(command.id?.isReadOnly ?? true)
            keys.formUnion(named)
            guard keys.count <= keysMax else { return nil }
        }
        end(&part, &later)
    }

    private static func item(_ invocation: Invocation, _ id: CommandID?, in database: Database)
        -> CommandList.Item?
    {
        if case .failure(let reply) = invocation { return .failure(reply) }
        if case .plan(let plan) = invocation, plan.consistency != nil { return nil }
        return CommandRun(invocation, named: id?.description ?? "", in: database).map {
            .command($0)
        }
    }

    private mutating func end(_ part: inout Part, _ later: inout [Int]) {
        if steps.isEmpty || !part.places.isEmpty { steps.append(.transaction(part)) }
        steps += later.map(Step.command)
        (part, later) = (Part(), [])
    }
}

extension CommandID {
    var isReadOnly: Bool { CommandTable.spec(self).flags.contains(.readonly) }
}
