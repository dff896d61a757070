import MartletCommands
import MartletEssentials
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine

/// `MULTI` … `EXEC` on keys of one slot, at its coordinator.
@Suite struct TransactionTests {
    private func transaction(
        _ commands: [String], watches: [SlotTransaction.Watch] = [], busy: [String] = []
    ) -> TransactionRun {
        let commands = commands.map { command in
            SlotTransaction.Command(
                words: command.split(separator: " ").map { Array($0.utf8) }, quorums: Quorums())
        }
        var transaction = TransactionRun(SlotTransaction(watches: watches, commands: commands))
        guard case .findBusy = transaction.advance() else { return transaction }
        transaction.noteBusy(busy.map { Array($0.utf8) })
        return transaction
    }

    /// The names of the operations that are begun now, or what the client is answered.
    private func advance(_ transaction: inout TransactionRun) -> String {
        switch transaction.advance() {
        case .begin(let parts):
            parts.map { part in
                let words = part.request.arguments.map { String(decoding: $0, as: UTF8.self) }
                return "\(part.number): \(words.joined(separator: " "))"
            }.joined(separator: ", ")
        case .findBusy: "look"
        case .wait: "wait"
        case .yield: "rest"
        case .finished(let reply): "\(reply)"
        }
    }

    @Test func `commands on one key each run side by side`() {
        var transaction = transaction(["SET a 1", "GET a"])
        #expect(advance(&transaction) == "0: SET a 1")
        #expect(advance(&transaction) == "1: GET a")
        #expect(advance(&transaction) == "wait")
        transaction.note(1, .bulk("1"))
        #expect(!transaction.isDue)
        transaction.note(0, .ok)
        #expect(transaction.isDue)
        #expect(transaction.advance().reply == .array([.ok, .bulk("1")]))
    }

    @Test func `a command that works long lets others have their turn`() {
        var transaction = transaction(["LCS a b LEN"])
        #expect(advance(&transaction) == "0: GET a, 1: GET b")
        for (number, text) in ["ab", "ba"].enumerated() {
            transaction.note(UInt32(number), .bulk(String(repeating: text, count: 7000)))
        }
        var rests = 0
        var step = advance(&transaction)
        while step == "rest" {
            rests += 1
            step = advance(&transaction)
        }
        #expect(step == "\(Reply.array([.integer(13_999)]))")
        #expect(rests > 10)
    }

    @Test func `the next command waits for one that writes late`() {
        var transaction = transaction(["RENAME a b", "GET b"])
        #expect(advance(&transaction) == "0: martlet.read a")
        #expect(advance(&transaction) == "wait")
        transaction.note(0, .array([.bulk("v"), .integer(-1)]))
        #expect(advance(&transaction) == "1: SET b v")
        transaction.note(1, .ok)
        #expect(advance(&transaction) == "2: martlet.del a v -1")
        transaction.note(2, .integer(1))
        #expect(advance(&transaction) == "3: GET b")
        transaction.note(3, .bulk("v"))
        #expect(transaction.advance().reply == .array([.ok, .bulk("v")]))
    }

    @Test func `nothing is done when a watched key has changed`() {
        let watch = SlotTransaction.Watch(key: Array("w".utf8), version: 7)
        for (version, expected) in [(7, "1: SET a 1"), (8, "\(Reply.nullArray)")] {
            var transaction = transaction(["SET a 1"], watches: [watch])
            #expect(advance(&transaction) == "0: martlet.version w")
            transaction.note(0, .integer(Int64(version)))
            #expect(advance(&transaction) == expected)
        }
        var unread = transaction(["SET a 1"], watches: [watch])
        _ = unread.advance()
        unread.note(0, .error("NOQUORUM"))
        #expect(unread.advance().reply == .error("NOQUORUM"))
    }

    @Test func `keys on which others are at work are read first`() {
        var transaction = transaction(["SET a 1"], busy: ["a"])
        #expect(advance(&transaction) == "0: martlet.version a")
        transaction.note(0, .integer(1))
        #expect(advance(&transaction) == "look")
        #expect(advance(&transaction) == "1: SET a 1")
    }

    @Test func `what has not begun when keys move is not carried out`() {
        var transaction = transaction(["SET a 1", "RENAME a b", "SET a 2"])
        _ = transaction.advance()
        _ = transaction.advance()
        transaction.abandon(.error("TRYAGAIN"))
        transaction.note(0, .ok)
        transaction.note(1, .error("TRYAGAIN"))
        let reply = transaction.advance().reply
        #expect(reply == .array([.ok, .error("TRYAGAIN"), .error("TRYAGAIN")]))
    }

    @Test func `it travels in words, and broken ones are refused`() throws {
        var quorums = Quorums()
        for name in Quorums.Name.allCases { quorums[name] = .number(2) }
        let whole = SlotTransaction(
            watches: [.init(key: Array("w".utf8), version: -5)],
            commands: [
                .init(words: [Array("GET".utf8), Array("a".utf8)], quorums: quorums),
                .init(words: [Array("DEL".utf8), Array("a".utf8)], quorums: quorums),
            ])
        let request = KeyRequest(key: Array("a".utf8), operation: .transaction(whole))
        let words = request.arguments
        guard case .key(let read) = Invocation.interpret(arguments: words) else {
            Issue.record("not read")
            return
        }
        #expect(read == request)
        // A shorter one is another transaction, or none: never a trap.
        for count in 2..<words.count {
            _ = Invocation.interpret(arguments: Array(words.prefix(count)))
        }
        for place in 2..<words.count {
            for text in ["", "-1", "9223372036854775807", "3"] {
                var broken = words
                broken[place] = Array(text.utf8)
                _ = Invocation.interpret(arguments: broken)
            }
        }
    }

    @Test func `a large one is carried out in parts, and others come between them`() throws {
        let count = 5000
        let command = SlotTransaction.Command(
            words: ["INCR", "n"].map { Array($0.utf8) }, quorums: Quorums())
        let whole = SlotTransaction(
            commands: [SlotTransaction.Command](repeating: command, count: count))
        var replica = try Replica()
        replica.openLinks()
        replica.request("n", .transaction(whole), client: 1, timeoutMs: 10_000)
        var most = 0
        for _ in 0..<100 where replica.repliesByClient[1] == nil {
            let before = replica.stored
            replica.pass(ms: 1)
            replica.apply(.ticked)
            while !replica.loads.isEmpty { replica.load() }
            most = max(most, replica.stored - before)
            replica.commit()
        }
        let last = Reply.integer(Int64(count))
        guard case .array(let replies)? = replica.repliesByClient[1]?.first else {
            Issue.record("no list")
            return
        }
        #expect(replies.count == count && replies.last == last)
        #expect(0 < most && most <= 2048)
    }
}

extension TransactionRun.Step {
    fileprivate var reply: Reply? { if case .finished(let reply) = self { reply } else { nil } }
}
