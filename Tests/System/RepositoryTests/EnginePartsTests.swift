import Testing

/// The folders of Engine are layered as if they were targets.
@Suite struct EnginePartsTests {
    /// Each part, with the parts below it.
    private static let below = [
        "ShardCore": [],
        "ReplicaStore": ["ShardCore"],
        "Coordination": ["ShardCore", "ReplicaStore"],
        "Maintenance": ["ShardCore", "ReplicaStore"],
        "Blocking": ["ShardCore", "ReplicaStore"],
        "Eviction": ["ShardCore", "ReplicaStore"],
        "DataPlane": [
            "ShardCore", "ReplicaStore", "Coordination", "Maintenance", "Blocking", "Eviction",
        ],
    ]

    private struct Part {
        var topLevel: Set<String> = []
        var nested: Set<String> = []
        var extended: Set<String> = []
        var named: Set<String> = []
    }

    private static let capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ".map { String($0) }

    private static let parts = Repository.sources.filter { $0.target == "Engine" }
        .reduce(into: [String: Part]()) { parts, file in
            let name = String(file.path.split(separator: "/")[3])
            // Only lines with a capital letter name a type.
            for index in file.codeLines.indices(containing: capitals) {
                read(file.codeLines[index], into: &parts[name, default: Part()])
            }
        }

    private static func read(_ line: String, into part: inout Part) {
        let words = Array(line.utf8).split { (byte: UInt8) in
            byte < 48 || (byte >= 58 && byte <= 64) || (byte >= 91 && byte <= 94) || byte > 122
        }
        var previous = ""
        for word in words.map({ String(decoding: $0, as: UTF8.self) }) {
            defer { previous = word }
            guard word.first?.isUppercase == true else { continue }
            part.named.insert(word)
            if previous == "extension" { part.extended.insert(word) }
            guard ["struct", "enum", "class", "protocol", "typealias"].contains(previous) else {
                continue
            }
            if line.hasPrefix(" ") { part.nested.insert(word) } else { part.topLevel.insert(word) }
        }
    }

    @Test func `a part names only its own types and those of lower parts`() {
        #expect(Set(Self.parts.keys) == Set(Self.below.keys))
        for (name, part) in Self.parts {
            for (other, theirs) in Self.parts
            where other != name && Self.below[name]?.contains(other) != true {
                let used = part.named.subtracting(part.nested).intersection(theirs.topLevel)
                #expect(used.isEmpty, "\(name) names types of \(other)")
            }
        }
    }

    @Test func `a part extends no type of another`() {
        for (name, part) in Self.parts {
            for (other, theirs) in Self.parts where other != name {
                #expect(part.extended.intersection(theirs.topLevel) == [], "in \(name)")
            }
        }
    }

    @Test func `the store knows neither commands nor peers' messages`() throws {
        let store = try #require(Self.parts["ReplicaStore"])
        let foreign = ["MartletCommands", "MartletRESP", "MartletPeerProtocol", "FlightTable"]
        #expect(store.named.intersection(foreign) == [])
    }

    /// A hook is an `if` of its own on one line, so the correct rule reads without it.
    @Test func `injected bugs have one form`() {
        let pure = LayerTable().pure.filter { $0 != "Injection" }
        let form = /^ *if injected\(\.\w+\)(?:,.*)? \{ .* \}$/
        for file in Repository.sources where pure.contains(file.target) {
            for index in file.codeLines.indices(containing: ["injected(", "injected\n"]) {
                #expect(file.codeLines[index].contains(form), "\(file.path):\(index + 1)")
            }
        }
    }
}
