import MartletRDB
import Testing

@testable import MartletRDBSamples

@Suite struct AOFTests {
    @Test func `commands come in order, each with its database`() throws {
        let bytes =
            aof("SET a 1", "SELECT 2") + text("#TS:17\r\n")
            + aof("multi", "INCR b", "SELECT 0", "DEL c", "exec", "MULTI", "EXEC", "GET d")
        let found = try commands(in: bytes).map {
            "\($0.database) \($0.name) \($0.arguments.count)"
        }
        #expect(found == ["0 set 3", "2 incr 2", "0 del 2", "0 get 2"])
    }

    @Test func `nothing of an incomplete command or transaction is returned`() throws {
        let transaction = aof("MULTI", "INCR a", "EXEC")
        for size in 1..<transaction.count {
            var input = RDBInput(aof("DEL a") + transaction[..<size])
            var reader = AOFReader(commandSizeMax: 100)
            #expect(try reader.next(from: &input)?.name == "del")
            #expect(throws: RDBError.truncated) { try reader.next(from: &input) }
        }
    }

    @Test func `a command over the size limit is skipped, and keeps its name and key`() throws {
        let found = try commands(in: aof("RPUSH k 0123456789 x", "DEL k"), sizeMax: 32)
        #expect(found.map(\.isTooLarge) == [true, false])
        #expect(found[0].arguments == [text("RPUSH"), text("k")])
    }

    @Test func `malformed commands are errors`() {
        let inputs = ["SET a 1\r\n", "*0\r\n", "*-1\r\n", "*1\r\n$1\r\nab\r\n", "*1\r\n:1\r\n"].map(
            text)
        for bytes in inputs + [aof("SELECT x"), aof("MULTI", "MULTI")] {
            let error = #expect(throws: RDBError.self) { try commands(in: bytes) }
            #expect(error != .truncated)
        }
    }

    @Test func `a manifest gives the base and then the increments, without history`() throws {
        let manifest = #"""
            # A comment.
            file old seq 1 type h
            file one seq 2 type i startoffset 7
            seq 2 type b file "the \"base\"\x21\t"
            file two seq 3 type i
            """#
        #expect(try AOFManifest.fileNames(in: text(manifest)) == ["the \"base\"!\t", "one", "two"])
        for bad in [
            "", "file ../a type i", "file a", "file \"a type i", "file a type i\nfile a type i",
            "file a type b file b type i",
        ] {
            #expect(throws: RDBError.self) { try AOFManifest.fileNames(in: text(bad)) }
        }
    }

    @Test(arguments: ["\r", "\r\n", "\n \t\n"])
    func `no line end makes a manifest lose a file`(end: String) throws {
        let manifest = text("file a type b\(end)file b type i\(end)")
        #expect(try AOFManifest.fileNames(in: manifest) == ["a", "b"])
    }
}
