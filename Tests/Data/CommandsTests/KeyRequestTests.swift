import MartletCommands
import MartletEssentials
import MartletObjects
import MartletRESP
import Testing

/// Laws of all operations, tried on the commands that the differential test draws.
@Suite struct KeyRequestTests {
    private static let nowMs: UInt64 = 1_700_000_000_000
    /// Small: commands that are drawn ask for hundreds of megabytes.
    private static let valueSizeMax = 1 << 12

    private func requests(
        _ family: CommandGenerator.Family, count: Int
    ) -> [(words: [[UInt8]], request: KeyRequest)] {
        var generator = CommandGenerator(
            family: family, random: SeededRandom(seed: 11), nowMs: Self.nowMs)
        var requests: [(words: [[UInt8]], request: KeyRequest)] = []
        for _ in 0..<count {
            let words = generator.next()
            if case .key(let request) = Invocation.interpret(arguments: words) {
                requests.append((words, request))
            }
        }
        return requests
    }

    private static let views: [StringView?] = [
        nil, StringView(bytes: []), StringView(bytes: Array("12".utf8)),
        StringView(bytes: Array("hello".utf8), deadlineMs: nowMs + 5000),
        StringView(bytes: Array("-3.5".utf8), deadlineMs: nowMs + 1),
    ]

    @Test(arguments: CommandGenerator.Family.allCases)
    func `a request reads back from its own words`(family: CommandGenerator.Family) {
        for (_, request) in requests(family, count: 1000) {
            guard case .key(let again) = Invocation.interpret(arguments: request.arguments) else {
                Issue.record("\(request) has no words")
                return
            }
            #expect(again == request)
            #expect(KeyRequest.key(ofForwarded: request.arguments) == request.key)
        }
    }

    @Test func `words from the wire and words in an array are read alike`() {
        for family in CommandGenerator.Family.allCases where family != .nonsense {
            for (words, request) in requests(family, count: 300) {
                var parser = RequestParser()
                parser.append(encodeCommand(words))
                #expect(parser.next() == .command)
                guard case .key(let parsed) = Invocation.interpret(parser) else {
                    Issue.record("\(words) is not a key request")
                    return
                }
                #expect(parsed == request)
            }
        }
    }

    @Test(arguments: CommandGenerator.Family.allCases)
    func `what only reads never writes, and a blind write does not look`(
        family: CommandGenerator.Family
    ) {
        for (_, request) in requests(family, count: 500) {
            let outcomes = Self.views.map {
                request.operation.evaluate(
                    current: $0, nowMs: Self.nowMs, valueSizeMax: Self.valueSizeMax)
            }
            switch request.operation.kind {
            case .read: #expect(outcomes.allSatisfy { $0.mutation == nil })
            case .blindWrite: #expect(outcomes.allSatisfy { $0 == outcomes[0] })
            case .readModifyWrite: break
            }
        }
    }

    @Test func `an error writes nothing`() {
        for family in CommandGenerator.Family.allCases {
            for (_, request) in requests(family, count: 500) {
                for view in Self.views {
                    let outcome = request.operation.evaluate(
                        current: view, nowMs: Self.nowMs, valueSizeMax: Self.valueSizeMax)
                    #expect(!outcome.reply.isError || outcome.mutation == nil)
                }
            }
        }
    }

    @Test func `no value grows past the bound`() {
        let large = String(repeating: "x", count: 101)
        let view = StringView(bytes: [UInt8](repeating: 0, count: 60))
        let operations: [Operation] = [
            Operation("SET", large), Operation("SET", large, "XX"), Operation("SETNX", large),
            Operation("GETSET", large), Operation("SETEX", "10", large),
            Operation("APPEND", String(large.prefix(41))), Operation("SETRANGE", "100", "x"),
            Operation("SETRANGE", "\(Int64.max)", "x"), Operation("SETBIT", "800", "1"),
            Operation("SETBIT", "\(Int64.max - 64)", "1"),
            Operation("BITFIELD", "SET", "u8", "800", "1"),
        ]
        for operation in operations {
            let outcome = operation.evaluate(
                current: view, nowMs: Self.nowMs, valueSizeMax: 100)
            #expect(operation.kind != .read)
            #expect(outcome.reply.isError)
            #expect(outcome.mutation == nil)
        }
    }

    /// Release fe9185f routes a forwarded `OBJECT` or `MEMORY` by its upper-case name.
    @Test(arguments: [
        ("object encoding k", "OBJECT ENCODING k"), ("Memory usage k", "MEMORY USAGE k"),
        ("set k v nx px 5", "SET k v nx px 5"), ("martlet.del k v -1", "martlet.del k v -1"),
    ])
    func `a request is forwarded with its own arguments`(command: String, forwarded: String) {
        let arguments = command.split(separator: " ").map { Array($0.utf8) }
        guard case .key(let request) = Invocation.interpret(arguments: arguments) else {
            Issue.record("not a key request")
            return
        }
        #expect(request.arguments == forwarded.split(separator: " ").map { Array($0.utf8) })
        #expect(KeyRequest.key(ofForwarded: request.arguments) == Array("k".utf8))
    }

    @Test func `arguments that are kept count toward the payload`() {
        let ignored = String(repeating: "9", count: 100_000)
        #expect(Operation("SET", "v", "EX", "10").payloadSize == 1)
        #expect(Operation("SET", "v", "EX", ignored, "EX", "10").payloadSize > 90_000)
    }

    @Test func `an operation built from invalid arguments replies with the error`() {
        let outcome = Operation("SET", "v", "NX", "XX").evaluate(current: nil, nowMs: 0)
        #expect(outcome == Outcome(.error("ERR syntax error")))
    }

    @Test func `an operation is two machine words at most`() {
        #expect(MemoryLayout<Operation>.stride <= 16)
    }

    @Test func `counters are increments, not assignments`() {
        let view = StringView(bytes: Array("12".utf8))
        let whole = Operation("DECRBY", "2").evaluate(current: view, nowMs: Self.nowMs)
        #expect(whole == Outcome(.integer(10), .increment(-2)))
        let decimal = Operation("INCRBYFLOAT", "3")
            .evaluate(current: view, nowMs: Self.nowMs)
        #expect(decimal == Outcome(.bulk("15"), .incrementDecimal(FixedDecimal(3))))
    }

    @Test func `a deadline in the past deletes`() {
        let view = StringView(bytes: [1])
        #expect(
            Operation("SET", "v", "EXAT", "1").evaluate(current: nil, nowMs: Self.nowMs)
                == Outcome(.ok, .delete))
        #expect(
            Operation("EXPIREAT", "1").evaluate(current: view, nowMs: Self.nowMs)
                == Outcome(.integer(1), .delete))
        #expect(
            Operation("GETEX", "EXAT", "1").evaluate(current: view, nowMs: Self.nowMs)
                == Outcome(.bulk([1]), .delete))
    }
}
