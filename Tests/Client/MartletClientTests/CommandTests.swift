import MartletCommands
import MartletHashSlots
import MartletRESP
import Testing

@testable import MartletClient

/// The typed functions against the nodes' own table and parser of commands.
@Suite struct CommandTests {
    /// What a function of another name does, or another way to say it.
    private static let equivalents = [
        "setex": "set", "psetex": "set", "setnx": "set", "incr": "incrby", "decr": "decrby",
        "expire": "pexpire", "expireat": "pexpireat", "ttl": "pttl", "expiretime": "pexpiretime",
        "unlink": "del", "hexpire": "hpexpire", "hexpireat": "hpexpireat", "httl": "hpttl",
        "hexpiretime": "hpexpiretime", "delifeq": "delex",
    ]

    private static let dataGroups: [CommandGroup] = [
        .string, .bitmap, .generic, .martlet, .hash, .set, .sortedSet, .list, .hyperloglog, .geo,
        .stream,
    ]

    @Test func `every command on data has a function`() async throws {
        // `fencingToken` needs real nodes: see `LinearizableScenarios`.
        var names = Set(CollectionCase.all.map(\.name) + ["fence"])
        // So do the functions of `Martlet+Jobs.swift`: see `JobScenarios`.
        let jobs = [
            "aggregate", "mapreduce", "delete", "expire", "jobs", "status", "cancel", "hot",
        ]
        names.formUnion(jobs.map { "dkeys|" + $0 })
        // See `ChangesTests`.
        names.insert("dchanges")
        for item in CommandCase.all { names.insert(try await item.spec().name) }
        for words in CommandCase.all.map({ $0.words.split(separator: " ") })
        where words[0] == "DGLOBAL" { names.insert(words[1].lowercased()) }
        for spec in CommandTable.all.flatMap({ $0.subcommands.isEmpty ? [$0] : $0.subcommands })
        where Self.dataGroups.contains(spec.group) {
            // The client says the first two by itself.
            // The others are about all that a connection does, which is many callers' here.
            let isLeftOut =
                spec.deprecation != nil || spec.name.hasSuffix("|help")
                || [
                    "dcall", "ringwatch", "consistency", "wait", "waitaof", "client|pipeline-order",
                ].contains(spec.name)
                // Records are for martlet-dump, and mean nothing to a program.
                || ["ddump", "dexport", "dimport", "dapply"].contains(spec.name)
                || spec.name.hasPrefix("dfollow|")
                // Redis' own debugging aids, and what its MIGRATE sends in cluster mode.
                || ["pfdebug", "pfselftest", "restore-asking"].contains(spec.name)
            let name = Self.equivalents[spec.name] ?? spec.name
            #expect(isLeftOut || names.contains(name), "there is no \(spec.name)")
        }
    }

    @Test(arguments: CommandCase.all)
    func `a function sends what nodes understand, and returns what they say`(
        item: CommandCase
    ) async throws {
        let recorder = Recorder([item.reply])
        #expect(try await item.run(Martlet(carrier: recorder)))
        #expect(recorder.texts == [item.words])
        let command = try #require(recorder.commands.first)
        let spec = try await item.spec()
        // What is repeated on the word of this library must change nothing.
        #expect(command.isRead == !spec.flags.contains(.write))
        let words = item.words.split(separator: " ").map { Array($0.utf8) }
        let question = ["COMMAND", "GETKEYS"].map { Array($0.utf8) } + words
        if case .array(let keys) = CommandTable.reply(to: .commandGetKeys, question) {
            let slots = keys.map { key in
                if case .bulk(let bytes) = key {
                    MartletHashSlots.slot(of: bytes)
                } else {
                    UInt16.max
                }
            }
            #expect(command.slot.map { slots.contains($0) } == true)
        } else {
            #expect(command.slot == nil)
        }
    }

    @Test(arguments: CommandCase.all)
    func `an answer of the wrong kind is an error, and the command was carried out`(
        item: CommandCase
    ) async {
        for reply in [Reply.double(1), .array([.array([.null])]), .map([.null, .null])] {
            let client = Martlet(carrier: Recorder([reply]))
            await #expect(throws: ClientError.self) { _ = try await item.run(client) }
        }
    }

    @Test func `nodes parse collection commands, and agree on their first key and on writes`()
        async throws
    {
        for spec in CommandTable.flat {
            for item in CollectionCase.all where item.name == spec.name {
                let sent = try await item.run(CollectionCase.parse(item.reply)).sent
                var parser = RequestParser()
                parser.append(sent.bytes)
                #expect(parser.next() == .command)
                var id: CommandID?
                if case .failure(let error) = Invocation.interpret(parser, command: &id) {
                    Issue.record("\(item.command): \(error)")
                }
                #expect(sent.isRead == !spec.flags.contains(.write), "\(item.command)")
                let first = try #require(CommandTable.keys(in: item.arguments).first)
                #expect(sent.slot == MartletHashSlots.slot(of: first), "\(item.command)")
            }
        }
    }

    @Test func `commands that change a connection for all are refused`() async throws {
        for spec in CommandTable.all where spec.subcommands.isEmpty {
            let isOfConnection =
                spec.categories.contains(.connection) || spec.group == .transactions
                || spec.id == .monitor || spec.id.changesSubscriptions
                || spec.flags.contains(.blocking)
            let isHarmless = [
                "ping", "echo", "wait", "waitaof", "sentinel", "xread", "xreadgroup", "dchanges",
            ].contains(spec.name)
            let recorder = Recorder([.ok])
            let client = Martlet(carrier: recorder)
            if isOfConnection, !isHarmless {
                await #expect(throws: ClientError.self) { _ = try await client.command(spec.name) }
                #expect(recorder.commands.isEmpty)
            } else {
                _ = try await client.command(spec.name)
            }
        }
        let client = Martlet(carrier: Recorder([.ok]))
        await #expect(throws: ClientError.self) {
            _ = try await client.command("Client", "REPLY", "OFF")
        }
        await #expect(throws: ClientError.self) { _ = try await client.command() }
    }
}

extension CommandCase {
    /// What the nodes' table says of the command, which their parser has to accept.
    fileprivate func spec() async throws -> CommandSpec {
        let recorder = Recorder([reply])
        _ = try await run(Martlet(carrier: recorder))
        var parser = RequestParser()
        parser.append(try #require(recorder.commands.first).bytes)
        #expect(parser.next() == .command)
        var id: CommandID?
        if case .failure(let error) = Invocation.interpret(parser, command: &id) {
            Issue.record("\(words): \(error)")
        }
        return CommandTable.spec(try #require(id))
    }
}
