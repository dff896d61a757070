import MartletCommands
import MartletObjects
import Testing

@Suite struct KeyEventTests {
    private static let edit = Mutation.edit(.set([]))

    /// - Parameter line: a command without its key.
    private func names(
        _ line: String, _ mutation: Mutation = edit, partOf command: String? = nil,
        existed: Bool = true, exists: Bool = true
    ) -> String {
        let words = line.split(separator: " ")
        let operation = Operation(
            String(words[0]), arguments: words.dropFirst().map { Array($0.utf8) })
        return KeyEvent.all(
            of: operation, partOf: command, mutation, existed: existed, exists: exists
        ).map { $0.name + ":" + $0.eventClass.letters }.joined(separator: " ")
    }

    @Test(arguments: [
        ("LPUSHX a", "lpush:l"), ("HMSET f v", "hset:h"), ("DECR", "incrby:$"),
        ("ZADD XX INCR 1 m", "zincr:z"), ("ZADD 1 incr", "zadd:z"), ("GEOADD 1 1 m", "zadd:z"),
        ("martlet.take LEFT", "lpop:l"), ("martlet.rotate k LEFT RIGHT", "rpush:l lpop:l"),
    ])
    func `an operation has the event that Redis gives it`(line: String, expected: String) {
        #expect(names(line) == expected)
    }

    @Test func `a new key and an emptied collection have one more event`() {
        #expect(names("SADD a", existed: false) == "new:n sadd:s")
        #expect(names("SPOP", .delete, exists: false) == "spop:s del:g")
        #expect(names("DEL", .delete, exists: false) == "del:g")
    }

    @Test func `the mutation shows what happened to the TTL`() {
        #expect(names("SET v EX 1", .assign([], deadline: .set(1))) == "set:$ expire:g")
        #expect(names("SET v KEEPTTL", .assign([], deadline: .keep)) == "set:$")
        #expect(names("GETEX PERSIST", .setDeadline(.remove)) == "persist:g")
        #expect(names("EXPIRE -1", .delete, exists: false) == "del:g")
    }

    @Test func `parts are named after the client's command`() {
        let assign = Mutation.assign([], deadline: .set(1))
        #expect(names("SET v", assign, partOf: "rename") == "rename_to:g")
        #expect(names("DEL", .delete, partOf: "move", exists: false) == "move_from:g")
        #expect(names("SET v", assign, partOf: "zunionstore") == "zunionstore:z")
        #expect(names("DEL", .delete, partOf: "zunionstore", exists: false) == "del:g")
        #expect(names("SADD a", partOf: "exec") == "sadd:s")
    }

    @Test(arguments: [("KEA", "AKE"), ("Eg$", "g$E"), ("nAm", "Anm"), ("", ""), ("Kq", nil)])
    func `letters are shown in one order`(given: String, shown: String?) {
        #expect(KeyEventClasses(letters: given)?.letters == shown)
    }
}
