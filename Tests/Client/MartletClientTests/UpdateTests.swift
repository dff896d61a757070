import MartletRESP
import Testing

@testable import MartletClient

@Suite struct UpdateTests {
    private func siblings(_ context: String, _ values: String...) -> Reply {
        .array([.bulk(context), .array(values.map { .bulk($0) })])
    }

    @Test func `siblings are replaced by what is made of them`() async throws {
        let recorder = Recorder([siblings("1", "a", "b"), .integer(-1), .bulk("2")])
        let now = try await Martlet(carrier: recorder).update("k", as: String.self) {
            $0.joined(separator: "+")
        }
        #expect(now == Versioned(values: ["a+b"], context: CausalContext(bytes: Array("2".utf8))))
        #expect(recorder.texts == ["DGET k", "PEXPIRETIME k", "DPUT k 1 a+b"])
    }

    @Test func `nothing made of them deletes them`() async throws {
        let recorder = Recorder([siblings("1", "a"), .integer(-1), .bulk("2")])
        let now = try await Martlet(carrier: recorder).update("k", as: String.self) { _ in nil
        }
        #expect(now.values == [])
        #expect(recorder.texts == ["DGET k", "PEXPIRETIME k", "DDEL k 1"])
    }

    @Test func `a write that was refused is begun anew with what is there then`() async throws {
        let recorder = Recorder([
            siblings("1", "a"), .integer(-1), .error("DISKFULL the disk is nearly full"),
            siblings("3", "b"), .integer(-1),
            .bulk("4"),
        ])
        let now = try await Martlet(carrier: recorder).update("k", as: String.self) {
            $0.joined() + "!"
        }
        #expect(now.values == ["b!"])
        #expect(recorder.texts.last == "DPUT k 3 b!")
    }

    @Test func `a write that may have been made is not merged twice`() async {
        let recorder = Recorder([
            siblings("1", "a"), .integer(-1),
            .error("NOQUORUM 1 of 2 replicas answered in 1000 ms"),
        ])
        let client = Martlet(carrier: recorder)
        await #expect(throws: ClientError.self) {
            try await client.update("k", as: String.self) { $0.joined() + "!" }
        }
        #expect(recorder.commands.count == 3)
    }

    @Test func `the expiry is written back in one transaction with the value`() async throws {
        let recorder = Recorder([
            siblings("1", "a"), .integer(99), .exec(2, .array([.bulk("2"), .integer(1)])),
        ])
        try await Martlet(carrier: recorder).update("k", as: String.self) { $0.joined() + "!" }
        #expect(recorder.allTexts.suffix(4) == ["MULTI", "DPUT k 1 a!", "PEXPIREAT k 99", "EXEC"])
    }

    @Test func `a value that expires between the two reads is not merged`() async throws {
        let recorder = Recorder([siblings("1", "a"), .integer(-2), siblings("1"), .bulk("2")])
        try await Martlet(carrier: recorder).update("k", as: String.self) { $0.joined() + "!" }
        #expect(recorder.texts.last == "DPUT k 1 !")
    }

    @Test func `with a token, value and expiry have one each, and a missing expiry is an error`()
        async
    {
        let recorder = Recorder([.bulk("2"), .error("NOQUORUM 1 of 2 replicas can be reached")])
        let client = Martlet(carrier: recorder).once(IdempotencyToken("9:t"))
        let error = await #expect(throws: ClientError.self) {
            try await client.put("k", "v", replacing: .nothing, expiry: .after(.seconds(1)))
        }
        #expect(error?.outcome == .unknown)
        #expect(recorder.texts.last == "DCALL ONCE t/expiry UNTIL 9 DO PEXPIRE k 1000")
    }
}

@Suite struct ValueTests {
    @Test func `values are what they were`() {
        #expect(String(storedBytes: "ä".storedBytes) == "ä")
        #expect(Int(storedBytes: Int.min.storedBytes) == .min)
        #expect(UInt64(storedBytes: UInt64.max.storedBytes) == .max)
        #expect(Double(storedBytes: (0.1).storedBytes) == 0.1)
        #expect([UInt8](storedBytes: [0, 255]) == [0, 255])
        #expect((-12).storedBytes == Array("-12".utf8))
    }

    @Test func `what is no such value is nil`() {
        #expect(String(storedBytes: [255]) == nil)
        #expect(Int(storedBytes: Array("1.5".utf8)) == nil)
        #expect(Int32(storedBytes: Array("3000000000".utf8)) == nil)
    }

    @Test func `keys are written as strings`() {
        let number = 7
        let key: Key = "cart:\(number)"
        #expect(key == Key("cart:7"))
        #expect(key.description == "cart:7")
    }

    @Test func `parts of an answer are found`() {
        let response = Response(
            .map([.bulk("a"), .array([.integer(1), .error("ERR no")]), .simple("b"), .null]))
        #expect(response["a"]?.items?.first == .integer(1))
        #expect(response["a"]?.items?.last == .error(ClientError(.invalid, "no", .notDone)))
        #expect(response["b"] == .null)
        #expect(response["c"] == nil)
        #expect(Response(.ok).text == "OK")
    }
}

@Suite struct ConfigurationTests {
    @Test(arguments: [[], ["a:b"], ["a", ""]])
    func `a client without an address of a node is refused`(nodes: [String]) {
        #expect(throws: ClientError.self) {
            try Martlet(Martlet.Configuration(nodes: nodes))
        }
    }

    @Test func `a connection begins with the password and the quorums`() throws {
        var configuration = Martlet.Configuration(nodes: ["a", "a:7379", "b"])
        configuration.password = "secret"
        configuration.consistency = Consistency(r: .one, timeout: .seconds(1))
        let settings = try configuration.settings()
        #expect(settings.pool.seeds.map(\.host) == ["a", "b"])
        let greeting = settings.pool.greeting.map { String(decoding: $0, as: UTF8.self) }
        #expect(greeting.count == 2)
        #expect(
            greeting[0].contains("HELLO\r\n$1\r\n3\r\n$4\r\nAUTH\r\n$7\r\ndefault\r\n$6\r\nsecret"))
        #expect(
            greeting[1].contains(
                "CONSISTENCY\r\n$1\r\nR\r\n$3\r\nONE\r\n$7\r\nTIMEOUT\r\n$4\r\n1000"))
    }
}
