import Foundation
import MartletClient
import Testing

// The program of the client library's first article, line for line, so that it compiles and runs.

struct Cart {
    static func main() async throws {
        let client = try Martlet("127.0.0.1:7379", "127.0.0.1:7389")
        try await run(client)
        await client.close()
    }
}

func run(_ client: Martlet) async throws {
    try await client.set("greeting", to: "hello", expiry: .after(.seconds(60)))
    let greeting = try await client.get("greeting") ?? "gone"
    let visits = try await client.incr("visits")
    print(greeting, visits)

    try await client.update("cart", as: String.self) { siblings in
        let items = Set(siblings.flatMap { $0.split(separator: ",") })
        return items.union(["milk"]).sorted().joined(separator: ",")
    }

    do {
        try await client.incr("orders")
    } catch let error as ClientError where error.outcome == .unknown {
        print("it may have been counted: look before you try again")
    }
}

extension ClusterScenarios.ClientLibraryScenarios {
    @Test func `the first article's program does what it says`() async throws {
        let cluster = try Cluster(nodes: 3)
        let client = try Martlet("127.0.0.1:\(cluster.ports[1])")
        try await client.set("cart", to: "bread")
        try await run(client)
        #expect(try await client.get("cart") == "bread,milk")
        #expect(try await client.mget(["visits", "orders"], as: Int.self) == [1, 1])
        await client.close()
    }

    @Test func `what the first article shows is compiled`() throws {
        let root = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../..")
        let article = "Sources/Client/MartletClient/MartletClient.docc/GettingStarted.md"
        let text = try String(contentsOf: root.appending(path: article), encoding: .utf8)
        let compiled = Self.lines(try String(contentsOfFile: #filePath, encoding: .utf8))
        // The first one is a manifest.
        let snippets = text.matches(of: /```swift\n((?s:.*?))```/).dropFirst()
        #expect(snippets.count == 4)
        for snippet in snippets {
            let code = Self.lines(String(snippet.1).replacing("@main ", with: ""))
            #expect(compiled.contains(code), "not compiled: \(code.joined(separator: "\n"))")
        }
    }

    /// Without their margins, and without imports, which others stand between here.
    private static func lines(_ text: String) -> [Substring] {
        text.split(separator: "\n").map { $0.drop { $0 == " " } }
            .filter { !$0.hasPrefix("import ") }
    }
}
