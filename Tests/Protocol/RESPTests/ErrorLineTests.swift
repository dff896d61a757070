import MartletRESP
import Testing

@Suite struct ErrorLineTests {
    @Test(arguments: ["ERR", "NOQUORUM", "OVERLOADED", "NEWCODE"], ErrorOutcome.allCases)
    func `an outcome survives the wire, whatever the message says`(
        code: String, outcome: ErrorOutcome
    ) {
        for message in ["1 of 2 replicas can be reached", "no key '[outcome=done]'"] {
            let line = ErrorLine(code, outcome, message)
            #expect(ErrorLine(line.text) == line)
        }
    }

    @Test func `the tokens are stable, and errors of Redis have none`() {
        #expect(
            ErrorOutcome.allCases.map { ErrorLine("NOQUORUM", $0, "why").text } == [
                "NOQUORUM why [outcome=not-done]", "NOQUORUM why [outcome=done]",
                "NOQUORUM why [outcome=partly-done]", "NOQUORUM why [outcome=unknown]",
            ])
        #expect(ErrorLine("ERR", .notDone, "syntax error").text == "ERR syntax error")
    }

    @Test func `the ending that released clients match stays at the end`() {
        let late = ": the answer could not be stored in time"
        let line = ErrorLine("OVERLOADED", .unknown, "the disk lags" + late)
        #expect(line.text == "OVERLOADED the disk lags [outcome=unknown]" + late)
        #expect(ErrorLine(line.text) == line)
    }

    @Test(arguments: [
        ("ERR syntax error", ErrorOutcome.notDone), ("NOPERM no", .notDone),
        ("EXECABORT Transaction discarded because of previous errors.", .notDone),
        ("NEWCODE why", .unknown),
        ("ERR why [outcome=postponed]", .unknown), ("", .unknown),
    ])
    func `without a known token the code decides`(text: String, outcome: ErrorOutcome) {
        #expect(ErrorLine(text).outcome == outcome)
    }

    @Test(arguments: [
        ("NOQUORUM 1 of 2 replicas can be reached", ErrorOutcome.notDone),
        ("NOQUORUM 1 of 2 replicas answered in 1000 ms", .unknown),
        ("OVERLOADED too many keys wait for the disk", .notDone),
        ("DISKFULL the disk is full: the answer could not be stored in time", .unknown),
        ("TRYAGAIN members are changing; writes are held for a moment", .notDone),
        ("TRYAGAIN keys were moved or flushed while the command ran", .unknown),
        ("ERR done, but the replies of the transaction exceed 50331648 bytes", .done),
        ("ERR flushed, but node 3 did not confirm it in time: it is behind", .unknown),
        ("ERR the command was carried out in part: OVERLOADED too many keys", .partlyDone),
        // What such a node makes of the errors of an upgraded peer.
        ("NOQUORUM the command was carried out in part: why [outcome=not-done]", .partlyDone),
        ("NOQUORUM the token could not be claimed: why [outcome=unknown]", .notDone),
    ])
    func `an error of release fe9185f keeps its outcome, and is relayed with a token`(
        text: String, outcome: ErrorOutcome
    ) {
        let line = ErrorLine(text)
        #expect(line.outcome == outcome)
        #expect(line.text.contains("[outcome=\(outcome.rawValue)]"))
        #expect(Reply.array([.ok, .error(text)]).withOutcomes == .array([.ok, .error(line.text)]))
    }
}
