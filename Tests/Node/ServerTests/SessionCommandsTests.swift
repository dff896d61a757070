import MartletCommands
import Testing

@testable import MartletServer
@testable import MartletSessions

@Suite struct SessionCommandsTests {
    /// Whatever the table of commands lets through to a session must find somebody there.
    @Test func `every command that comes to a session is carried out`() {
        var sessionCommands = 0
        for id in CommandID.allCases {
            let spec = CommandTable.spec(id)
            let name = spec.name.split(separator: "|").map { Array($0.utf8) }
            let countMin = max(abs(spec.arity), name.count)
            for count in countMin...(countMin + 4) {
                let rest = [[UInt8]](repeating: Array("1".utf8), count: count - name.count)
                let words = name + rest
                let invocation = Invocation.interpret(arguments: words)
                guard case .session(let found, let arguments) = invocation,
                    // Only peers send it.
                    found != .forwardedBlock
                else { continue }
                sessionCommands += 1
                #expect(
                    CommandTable.reply(to: found, arguments) != nil
                        || SessionCommands.handlers[Int(found.rawValue)] != nil
                        || NodeCommands.handlers[found] != nil,
                    "nobody carries out \(spec.name) with \(count) words")
            }
        }
        #expect(sessionCommands > 100)
    }
}
