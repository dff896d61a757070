import MartletCommands
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Commands that only remove data go on at a full quota, and below the disk floor.
@Suite struct FreeingSpaceTests {
    enum Shortage: CaseIterable { case quota, disk }

    /// Each command has a key of its own, `K`, which the commands before the colon have filled.
    private static let cases = """
        SET K v: DEL K|UNLINK K|GETDEL K|DELEX K IFEQ v|DELIFEQ K v|GETEX K EX 99|EXPIRE K 99|\
        PEXPIRE K 99999|EXPIREAT K 1|PEXPIREAT K 1
        SET K v EX 999: PERSIST K
        HSET K a 1 b 2: HDEL K a|HGETDEL K FIELDS 1 a|HGETEX K EX 99 FIELDS 1 a|\
        HEXPIRE K 0 FIELDS 1 a|HPEXPIRE K 99999 FIELDS 1 a|HEXPIREAT K 1 FIELDS 1 a|\
        HPEXPIREAT K 1 FIELDS 1 a
        HSETEX K EX 999 FIELDS 1 a 1: HPERSIST K FIELDS 1 a
        SADD K a b: SREM K a|SPOP K
        RPUSH K a b c: LPOP K|RPOP K|LMPOP 1 K LEFT|LTRIM K 1 1|LREM K 0 b|BLPOP K 1|BRPOP K 1|\
        BLMPOP 1 1 K LEFT
        ZADD K 0 a 0 b: ZREM K a|ZPOPMIN K|ZPOPMAX K|ZMPOP 1 K MIN|BZPOPMIN K 1|BZPOPMAX K 1|\
        BZMPOP 1 1 K MIN|ZREMRANGEBYRANK K 0 0|ZREMRANGEBYSCORE K 0 0|ZREMRANGEBYLEX K [a [a
        XADD K 1 f v; XADD K 2 f v; XGROUP CREATE K g 0; XREADGROUP GROUP g c COUNT 1 STREAMS K >: \
        XDEL K 1|XTRIM K MAXLEN 1|XACK K g 1|XDELEX K DELREF IDS 1 1|XACKDEL K g IDS 1 1|\
        XGROUP DESTROY K g|XGROUP DELCONSUMER K g c|XGROUP SETID K g 0|XCLAIM K g d 0 1|\
        XAUTOCLAIM K g d 0 0|XREADGROUP GROUP g c STREAMS K >
        JSON.SET K $ {"o":{"a":[1,2],"n":7}}: JSON.ARRPOP K .o.a|JSON.ARRTRIM K .o.a 0 0|\
        JSON.DEL K .o.n|JSON.FORGET K ..n|JSON.CLEAR K .o.n|JSON.CLEAR K
        JSON.SET K $ [1,2]: JSON.ARRPOP K|JSON.ARRTRIM K . 0 0|JSON.DEL K .*|JSON.CLEAR K
        """.split(separator: "\n").flatMap { line in
            let parts = line.split(separator: ": ")
            return parts[1].split(separator: "|").map {
                (fill: String(parts[0]), command: String($0))
            }
        }

    @Test func `the cases have every write of keys that Redis takes at maxmemory`() {
        // Moves store elsewhere, and `DDEL` needs a causal context.
        let others = ["rename", "renamenx", "move", "smove", "ddel"]
        let missing = CommandTable.all.flatMap { [$0] + $0.subcommands }.filter { spec in
            let name = spec.name.uppercased().replacing("|", with: " ") + " "
            return spec.flags.contains(.write) && !spec.flags.contains(.denyoom)
                && !spec.keys.isEmpty
                && !others.contains(spec.name)
                && !Self.cases.contains { $0.command.hasPrefix(name) }
        }
        #expect(missing.map(\.name) == [])
    }

    @Test(arguments: Shortage.allCases, [ConsistencyMode.ordered, .available, .linearizable])
    func `a removal needs no room, also in a transaction or a script`(
        shortage: Shortage, mode: ConsistencyMode
    ) throws {
        let test = try SessionCluster { $0.shards = 1 }
        test.setKeyspace("q:", mode: mode)
        var (fills, steps) = ([String](), [String]())
        for (fill, command) in Self.cases {
            let script = command.first == "B" ? [] : ["[\(command)]"]
            for step in [command, "MULTI; \(command); EXEC"] + script {
                let key = "q:\(steps.count)"
                fills.append(fill.replacing(/\bK\b/, with: key))
                steps.append(step.replacing(/\bK\b/, with: key))
            }
        }
        try test.ask(fills.joined(separator: "; "))
        if shortage == .quota {
            let bound = SizeBound.Update(.keyspace(Array("q:".utf8)), sizeMax: 1, evicts: false)
            test.cluster.governance.propose(.setBound(bound), at: 1)
        } else {
            for node in 1...3 {
                let peers = (1...3).filter { $0 != node }.map { test.cluster[$0].number }
                test.cluster.post(.spaceChanged(isLow: true), to: node, shard: 0)
                test.cluster.post(.fullPeersChanged(FullPeers(low: peers)), to: node, shard: 0)
            }
        }
        test.cluster.wait(ms: 2500)
        try #require(try test.ask("SET q:new v").isError)
        for (step, connection) in zip(steps, try steps.map { try test.send($0) }) {
            var reply = try #require(try test.replies(connection).last)
            if step.hasSuffix("EXEC") || step.first == "[", case .array(let items) = reply {
                reply = items[0]
            }
            #expect(!reply.isError && reply != .null && reply != .integer(0), "\(step): \(reply)")
        }
    }
}
