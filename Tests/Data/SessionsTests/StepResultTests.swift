import MartletCommands
import MartletRESP
import Testing

@Suite struct StepResultTests {
    private func check<Success: StepSuccess>(_ result: Success, is reply: Reply) {
        #expect(result.reply == reply)
        #expect(Success.decode(reply) == .success(result))
        #expect(Success.decode(TransactionStep.lost) == .failure(.lost))
    }

    @Test func `each result has its released form`() {
        check(StepResult.Begin.locked, is: .ok)
        check(StepResult.Prepare(.none), is: .null)
        check(StepResult.Prepare(.record([7])), is: .bulk([7]))
        check(StepResult.Prepare(.tooLarge), is: .integer(0))
        check(StepResult.Prepare(.none, isReplicated: true), is: .array([.null]))
        check(StepResult.Prepare(.record([7]), isReplicated: true), is: .array([.bulk([7])]))
        check(StepResult.Prepare(.tooLarge, isReplicated: true), is: .array([.integer(0)]))
        check(StepResult.Commit.branchStored, is: .integer(1))
        check(StepResult.Commit.recordStored, is: .integer(0))
        check(StepResult.Commit.outdated, is: .integer(-1))
        check(StepResult.Release.released, is: .integer(1))
        check(StepResult.Release.noBranch, is: .integer(0))
        check(StepResult.CommitTogether.stored, is: .ok)
        check(StepResult.CommitTogether.declined, is: .null)
        check(StepResult.Decision.aborted, is: .null)
        check(StepResult.Decision.accepted, is: .ok)
        check(StepResult.Decision.committed(record: []), is: .bulk([]))
    }

    @Test func `a run has its released form, also if its operation fails`() {
        let error = Reply.error("WRONGTYPE no")
        check(
            StepResult.Run(output: error, hasWrites: true, hasLaterClock: false),
            is: .array([error, .integer(1)]))
        check(
            StepResult.Run(
                output: .ok, hasWrites: false, hasLaterClock: true,
                space: .init(growth: -5, needsReserve: true)),
            is: .array([.ok, .integer(2), .integer(-5), .integer(1)]))
    }

    @Test func `a malformed result is a permanent failure`() {
        let failure = StepResult.Run.decode(.array([.ok])).failure
        #expect(failure?.cause == .permanent)
        #expect(failure?.clientError(.notDone) == .error("ERR malformed response"))
    }

    @Test(arguments: [
        (TransactionStep.lost, StepFailure.Cause.lost, "TRYAGAIN"),
        (TransactionStep.unavailable, .unavailable, "NOQUORUM"),
        (TransactionStep.tooLarge, .tooLarge, "ERR"),
        (TransactionStep.diskFull, .diskFull, "DISKFULL"),
        (TransactionStep.boundExceeded, .permanent, "OOM"),
        (.error("NOQUORUM", .notDone, "late"), .noQuorum, "NOQUORUM"),
        (.error("OVERLOADED", .notDone, "full"), .overloaded, "OVERLOADED"),
        (.error("CLOCK", .notDone, "wrong"), .other, "CLOCK"),
    ])
    func `a failure has a cause, and a code for clients`(
        error: Reply, cause: StepFailure.Cause, code: String
    ) {
        #expect(StepFailure(error).cause == cause)
        #expect(StepFailure(error).clientError(.unknown).errorLine?.code == code)
    }
}
