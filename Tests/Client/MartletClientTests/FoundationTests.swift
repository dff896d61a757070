import Foundation
import MartletClientFoundation
import MartletRESP
import Testing

@testable import MartletClient

@Suite struct FoundationTests {
    private struct User: Codable, Equatable {
        var name: String
        var age: Double
    }

    @Test func `data, UUIDs and booleans are what they were`() {
        let id = UUID()
        #expect(Data(storedBytes: Data([0, 255, 7]).dropFirst().storedBytes) == Data([255, 7]))
        #expect(UUID(storedBytes: id.storedBytes) == id)
        #expect(UUID(storedBytes: id.uuidString.lowercased().storedBytes) == id)
        #expect(UUID(storedBytes: id.storedBytes + [0, 1]) == nil)
        #expect([true, false].map(\.storedBytes) == ["true", "false"].map(\.storedBytes))
        let read = ["true", "1", "false", "0", "yes"].map { Bool(storedBytes: $0.storedBytes) }
        #expect(read == [true, true, false, false, nil])
    }

    @Test func `codable values are JSON with sorted keys`() async throws {
        let (ada, text) = (User(name: "ada", age: 36), #"{"age":36,"name":"ada"}"#)
        let recorder = Recorder([.ok, .bulk(text), .bulk(text), .null])
        let client = Martlet(carrier: recorder)
        try await client.set("k", json: ada)
        #expect(recorder.texts == ["SET k " + text])
        #expect(try await client.get("k", json: User.self) == ada)
        #expect(try await client.get("k", as: StoredJSON<User>.self)?.value == ada)
        #expect(try await client.get("k", json: User.self) == nil)
        #expect(try StoredJSON(ada).storedBytes == text.storedBytes)
    }

    @Test func `a coding error names the property and no value`() async {
        let client = Martlet(carrier: Recorder([.bulk(#"{"age":"s3cret","name":"ada"}"#)]))
        let read = await #expect(throws: ClientError.self) {
            try await client.get("k", json: User.self)
        }
        #expect(read?.message == "cannot decode User from JSON: expected Double at 'age'")
        let written = #expect(throws: ClientError.self) {
            try StoredJSON(User(name: "", age: .nan))
        }
        #expect(written?.outcome == .notDone)
    }

    @Test func `the localized description has code, message and outcome`() {
        let error: any Error = ClientError(.timedOut, "no answer", .unknown)
        #expect(
            error.localizedDescription == "timeout no answer (the command may have been executed)")
    }
}
