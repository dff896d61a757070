import MartletFollowing
import Testing

@Suite struct TranslationTests {
    @Test(arguments: [
        ("EXPIRE k 2", "PEXPIREAT k 7000"), ("PSETEX k 2 v", "SET k v PXAT 5002"),
        ("SET k EX NX EX 1", "SET k EX NX PXAT 6000"), ("SET k v PXAT 1", "SET k v PXAT 1"),
        ("RESTORE k 5 p", "RESTORE k 5005 p ABSTTL"), ("RESTORE k 0 p", "RESTORE k 0 p"),
        ("RESTORE k 0 p IDLETIME 9 REPLACE", "RESTORE k 0 p REPLACE"),
        ("XTRIM k MAXLEN = 5 LIMIT 100", "XTRIM k MAXLEN = 5"),
        ("XADD k IDMP p * MAXLEN = 3 LIMIT 9 5-0 IDMP v", "XADD k MAXLEN = 3 5-0 IDMP v"),
        ("XADD k NOMKSTREAM MINID 2 IDMPAUTO p 5-0 f v", "XADD k NOMKSTREAM MINID 2 5-0 f v"),
        ("HSETEX k FIELDS 1 f v FNX PXAT 9", "HSETEX k FNX PXAT 9 FIELDS 1 f v"),
        ("MSETNX a 1 a 2", "MSET a 1 a 2"),
    ])
    func `a command gets a form that does not depend on when it runs`(given: String, sent: String) {
        #expect(translate(words(given)) == .write([words(sent)]))
    }

    @Test(arguments: [
        "XADD k IDMP p 1 * f v", "XADD k MAXLEN ~ 5 IDMPAUTO p * f v", "XCFGSET k IDMP-DURATION 9",
        "XIDMPRECORD k p 1 5-0",
    ])
    func `a duplicate and the state of deduplication change nothing`(given: String) {
        #expect(translate(words(given)) == .nothing)
    }

    @Test func `what cannot be applied is refused with its key`() {
        let key = Array("k".utf8)
        #expect(
            translate(words("TS.ADD k 1 1"))
                == .refused(reason: "unsupported command TS.ADD", key: key))
        #expect(translate(words("JSON.SET k $ 1")) == .write([words("JSON.SET k $ 1")]))
        #expect(translate(words("FT.DROPINDEX k")) == .nothing)
        #expect(translate(words("_FT._CREATEIFNX k SCHEMA a TAG")) == .nothing)
        #expect(
            translate(words("JSON.SET k $ [0.12345] FPHA FP16"))
                == .refused(reason: "JSON.SET rounds its numbers", key: key))
        #expect(
            translate(words("DEL k"), in: 16) == .refused(reason: "DEL in database 16", key: key))
        #expect(translate(words("MOVE k 20")) == .refused(reason: "MOVE in database 20", key: key))
        for text in [
            "SWAPDB 0 1", "CONFIG SET a b", "DFOLLOW STOP", "EVAL x 1 k", "DKEYS DELETE *",
        ] {
            guard case .refused = translate(words(text)) else {
                Issue.record("\(text) was not refused")
                continue
            }
        }
    }

    @Test func `an excluded key never affects another one`() {
        let selection = KeySelection(exclusions: ["x*"])
        #expect(translate(words("JSON.SET x $ 1"), selection) == .excluded)
        #expect(translate(words("MSET x 1 k 2"), selection) == .write([words("MSET k 2")]))
        #expect(
            translate(words("RENAME x k"), selection)
                == .refused(reason: "RENAME also uses an excluded key", key: Array("k".utf8)))
    }

    @Test(arguments: [
        ("BY x:*", true), ("GET # GET *->f", true), ("GET x:1*", true), ("BY w:* GET #", false),
        ("BY x:nosort", false),
    ])
    func `SORT does not read excluded keys through patterns`(options: String, isRefused: Bool) {
        let command = words("SORT l \(options) STORE d")
        let refusal = Translation.refused(
            reason: "SORT may read an excluded key", key: Array("d".utf8))
        #expect(
            translate(command, KeySelection(exclusions: ["x:*"]))
                == (isRefused ? refusal : .write([command])))
    }

    @Test func `a key of another shard is left to that one`() {
        // The slots of these keys are 15495 and 3300.
        let selection = KeySelection(slots: [0...8000])
        #expect(translate(words("DEL a"), selection) == .nothing)
        #expect(translate(words("DEL b"), selection) == .write([words("DEL b")]))
    }

    @Test func `a slot migration only drops the keys of the shard's own slots`() {
        let selection = KeySelection(slots: [0...8000])
        #expect(translate(words("CLUSTER SYNCSLOTS CONF SLOT-INFO 1:2:0"), selection) == .nothing)
        #expect(translate(words("TRIMSLOTS RANGES 1 9000 9100"), selection) == .nothing)
        #expect(translate(words("TRIMSLOTS RANGES 2 1 2 5 9"), selection) == .trim([1...2, 5...9]))
        #expect(translate(words("CLUSTER FLUSHSLOT 7 ASYNC"), selection) == .trim([7...7]))
        for text in [
            "TRIMSLOTS RANGES 1 5 4", "TRIMSLOTS RANGES 1 0 16384", "TRIMSLOTS RANGES 1 5",
        ] {
            #expect(
                translate(words(text))
                    == .refused(reason: "unsupported command TRIMSLOTS", key: nil))
        }
    }

    @Test func `a large command is split between its elements`() throws {
        let elements = (0..<120_000).map { Array("\($0)".utf8) }
        guard case .write(let parts) = translate(words("ZADD k NX") + elements) else {
            throw CancellationError()
        }
        #expect(parts.count == 20)
        #expect(parts.allSatisfy { $0.starts(with: words("ZADD k NX")) && $0.count % 2 == 1 })
        #expect(parts.flatMap { $0[3...] } == elements)
    }

    @Test func `a function command can be repeated`() {
        #expect(translate(words("FUNCTION LOAD c")) == .function(words("LOAD REPLACE c")))
        #expect(
            translate(words("FUNCTION RESTORE p APPEND")) == .function(words("RESTORE p REPLACE")))
        #expect(translate(words("FUNCTION RESTORE p FLUSH")) == .function(words("RESTORE p FLUSH")))
    }
}
