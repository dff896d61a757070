import MartletObjects
import MartletRESP
import Testing

@testable import MartletCommands

/// Commands that are defined only here: nothing else in the module has to know a command.
@Suite struct NewCommandTests {
    private static func spec(
        _ name: String, keys: KeySpec = KeySpec(from: 1, last: 0, step: 1, [.readWrite]),
        run: CommandImplementation
    ) -> CommandSpec {
        CommandSpec(
            name, arity: -2, group: .string, since: "0.1.0", flags: [], categories: [],
            keys: [keys], summary: "", run: run)
    }

    private static func prepend(_ arguments: ArgumentList) -> KeyOperation {
        let prefix = arguments.argument(2)
        return KeyOperation(.readModifyWrite, payloadSize: prefix.count) {
            input throws(CommandFailure) in
            Outcome(.ok, .assign(prefix + (try input.string()?.bytes ?? []), deadline: .keep))
        }
    }

    /// Replies with the lengths of its keys.
    private struct Lengths: MultiKeyCommand {
        let keys: [[UInt8]]

        init(_ arguments: any RequestArguments) { keys = arguments.arguments(from: 1) }

        func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
            replies.isEmpty ? .each(keys, Operation("STRLEN")) : .finished(.array(replies))
        }
    }

    private func interpret(_ arguments: [String], _ specs: CommandSpec...) -> Invocation {
        var id: CommandID?
        return Invocation.interpret(ArgumentList(arguments), CommandIndex(specs), command: &id)
    }

    @Test(arguments: ["prepend", "prepend_with_a_long_name"])
    func `a single-key command needs only its spec and its parser`(name: String) {
        let spec = Self.spec(name, run: .key(Self.prepend))
        guard case .key(let request) = interpret([name.uppercased(), "k", "ab"], spec) else {
            Issue.record("not a key request")
            return
        }
        let operation = request.operation
        #expect(request.arguments == ArgumentList([name.uppercased(), "k", "ab"]).values)
        #expect(operation.readsReplicas && operation.countsAsAccess && operation.showsNoContext)
        #expect(operation.workload(onValueOf: 10) == Operation.storingCost * 12)
        #expect(
            operation.evaluate(current: StringView(bytes: [99]), nowMs: 0)
                == Outcome(.ok, .assign([97, 98, 99], deadline: .keep)))
    }

    @Test func `a multi-key command needs only its spec and its state machine`() {
        let spec = Self.spec("lengths", run: .plan(Lengths.init))
        guard case .plan(var plan) = interpret(["lengths", "a", "b"], spec),
            case .requests(let requests) = plan.advance(replies: [])
        else {
            Issue.record("no requests")
            return
        }
        let expected = ["a", "b"].map { ArgumentList(["STRLEN", $0]).values }
        #expect(requests.map(\.arguments) == expected)
        let lengths: [Reply] = [.integer(1), .integer(2)]
        #expect(plan.advance(replies: lengths) == .finished(.array(lengths)))
    }

    @Test func `the table holds thousands of commands`() {
        let names = (0..<2000).map { "command\($0)" }
        let index = CommandIndex(names.map { Self.spec($0, run: .session) })
        let found = names.map { index.find(ArgumentList([$0]), at: 0)?.id.rawValue }
        #expect(found == names.indices.map { UInt16($0) })
        #expect(index.find(ArgumentList(["command2000"]), at: 0) == nil)
    }

    @Test(arguments: [("2", [2, 3]), ("9", [2, 3, 4]), ("-1", []), ("x", [])])
    func `an argument can give the number of keys`(count: String, indices: [Int]) {
        let arguments = ArgumentList(["zunion", count, "a", "b", "WITHSCORES"])
        #expect(Array(KeySpec(countAt: 1, [.readOnly]).indices(in: arguments)) == indices)
    }
}
