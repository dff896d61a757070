import MartletFollowing
import MartletRDB
import Testing

@Suite struct ParserTests {
    private let id = String(repeating: "a", count: 40)

    @Test func `a stream resumes at the end of any command`() throws {
        let bytes = stream("SELECT 3", "MULTI", "INCR n", "SELECT 4", "EXEC", "PING")
        var parser = StreamParser(at: .init(.stream, offset: 100), commandSizeMax: 1000)
        let all = try parser.parse(bytes)
        #expect(all.map(\.command.database) == [0, 3, 3, 3, 4, 4])
        #expect(all.map(\.isInTransaction) == [false, true, true, true, false, false])
        #expect(all.last?.end.offset == 100 + bytes.count)
        for (index, item) in all.enumerated() {
            var resumed = StreamParser(at: item.end, commandSizeMax: 1000)
            let rest = try resumed.parse(Array(bytes[(item.end.offset - 100)...]))
            #expect(rest.map(\.command) == all[(index + 1)...].map(\.command))
            #expect(rest.map(\.end) == all[(index + 1)...].map(\.end))
        }
    }

    @Test func `only the first command resumes in the middle`() throws {
        var parser = StreamParser(at: .init(.stream, part: 2), commandSizeMax: 1000)
        #expect(try parser.parse(stream("DEL a", "DEL b")).map(\.start.part) == [2, 0])
    }

    @Test func `a command that is too large keeps its key`() throws {
        var parser = StreamParser(at: .init(.stream), commandSizeMax: 200)
        let all = try parser.parse(stream("SET k " + String(repeating: "v", count: 200), "DEL k"))
        #expect(all.map(\.command.arguments) == [words("SET k"), words("DEL k")])
        #expect(all.map(\.command.isTooLarge) == [true, false])
    }

    @Test(arguments: ["PING\r\n", "*0\r\n", "*1\r\n$-1\r\n", "*1\r\n$1\r\nab\r\n", "*1\n"])
    func `what is no command is an error`(text: String) {
        var parser = StreamParser(at: .init(.stream), commandSizeMax: 200)
        #expect(throws: ReplicationError.self) { try parser.parse(Array(text.utf8)) }
    }

    @Test func `a snapshot ends after its size`() throws {
        var parser = SyncParser()
        let events = try parser.parse(Array("\n+FULLRESYNC \(id) 7\r\n\n\n$3\r\nabcde".utf8))
        #expect(
            events == [
                .restarted(id: id, offset: 7), .snapshot(words("abc")[0]), .snapshotEnded,
                .stream(words("de")[0]),
            ])
    }

    @Test func `a mark is found across reads`() throws {
        var (parser, snapshot, endCount) = (SyncParser(), [UInt8](), 0)
        for byte in "+FULLRESYNC \(id) 0\r\n$EOF:\(id)\r\naab\(id)".utf8 {
            for event in try parser.parse([byte]) {
                if case .snapshot(let bytes) = event { snapshot += bytes }
                if event == .snapshotEnded { endCount += 1 }
            }
        }
        #expect(snapshot == Array("aab".utf8) && endCount == 1)
        #expect(try parser.parse([1]) == [.stream([1])])
    }

    @Test func `a URL never shows its password`() throws {
        let url = try RedisURL("rediss://me:p%40ss:@[::1]:7000/0")
        #expect(url.password == Array("p@ss:".utf8) && url.host == "::1" && url.usesTLS)
        #expect("\(url)" == "rediss://me@[::1]:7000")
        #expect(try "\(RedisURL("redis://:secret@host"))" == "redis://host:6379")
        for text in ["host:1", "redis://", "redis://h:0", "redis://h/3", "redis://:%z@h"] {
            #expect(throws: RedisURL.Defect.self) { try RedisURL(text) }
        }
    }
}
