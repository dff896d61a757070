import Foundation
import MartletRESP
import Testing

private let allKeys = (0..<1000).map { "key:\($0)" }

/// Scenarios that fill nodes with known keys, and then damage their files.
protocol CorruptsFiles {}

extension CorruptsFiles {
    static var keys: [String] { allKeys }
    static var settings: [String: String] {
        ["purge-rest": "10", "anti-entropy-period": "5", "flush": "yes"]
    }

    static func value(_ index: Int) -> String {
        // Does not compress away.
        (0..<12).map { String((index * 12 + $0) &* 2_654_435_761 & 0xFFFF_FFFF) }.joined()
    }

    func fill(_ node: Server, count: Int = .max) throws {
        var commands = Self.keys.prefix(count).enumerated().map { ["SET", $1, Self.value($0)] }
        // On a loaded machine a node sheds some of them.
        try wait(for: "all keys to be written", within: .seconds(120), every: 100_000) {
            // Each key is then a write of its own in the log.
            let replies = try node.connect().pipeline(
                [["CLIENT", "PIPELINE-ORDER", "KEY"]] + commands
            ).dropFirst()
            commands = zip(commands, replies).filter { $0.1 != .ok }.map(\.0)
            return commands.isEmpty
        }
    }

    /// The keys that have the values that `fill` gave them.
    func intactKeys(at node: Server) throws -> Set<String> {
        let replies = try node.connect().pipeline(Self.keys.map { ["GET", $0] })
        return Set(
            Self.keys.indices.filter { replies[$0] == .bulk(Self.value($0)) }.map { Self.keys[$0] })
    }

    /// Oldest first.
    func files(of node: Server, _ part: String) throws -> [URL] {
        try FileManager.default.contentsOfDirectory(atPath: node.dataDirectory)
            .filter { $0.contains(part) }.sorted().map {
                URL(filePath: "\(node.dataDirectory)/\($0)")
            }
    }

    /// The SST files whose properties contain this text, smallest first.
    func tables(of node: Server, naming text: String) throws -> [URL] {
        try files(of: node, ".sst").map { (try Data(contentsOf: $0), $0) }
            .filter { $0.0.suffix(2000).range(of: Data(text.utf8)) != nil }
            .sorted { $0.0.count < $1.0.count }.map(\.1)
    }

    /// Matches the property `column.family.name`. The bare name can also be in a small file's
    /// records: `default` is a zone too.
    func tables(of node: Server, family: String) throws -> [URL] {
        try tables(of: node, naming: "name" + family)
    }

    func change(_ file: URL, _ change: (inout Data) -> Void) throws {
        var data = try Data(contentsOf: file)
        change(&data)
        try data.write(to: file)
    }

    func recoverWithoutManifest(_ node: Server) throws {
        try node.stop()
        for file in try files(of: node, "MANIFEST-") {
            try FileManager.default.removeItem(at: file)
        }
        node.settings["recover"] = "yes"
        try node.start()
    }

    func waitUntilReady(_ node: Server) throws {
        try wait(for: "\(node.name) to be ready", within: .seconds(120), every: 100_000) {
            try node.get("/ready").status == 200
        }
    }

    func waitUntilGone(_ file: URL) throws {
        try wait(for: "\(file.lastPathComponent) to go", within: .seconds(120), every: 100_000) {
            !FileManager.default.fileExists(atPath: file.path)
        }
    }
}
