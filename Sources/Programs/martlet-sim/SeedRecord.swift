internal import MartletPlatform

/// A file that names, for each injected bug, the seed that last found it: one `NAME SEED` a line.
struct SeedRecord: Sendable, Equatable {
    var seeds: [String: UInt64] = [:]

    var text: String {
        seeds.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)\n" }.joined()
    }

    init() {}

    init(parsing text: String, from path: String) throws(Failure) {
        for line in text.split(separator: "\n") {
            let words = line.split(separator: " ")
            guard words.count == 2, let seed = UInt64(words[1]) else {
                throw .failed("\(path): expected a bug's name and a seed, found '\(line)'")
            }
            seeds[String(words[0])] = seed
        }
    }

    /// A missing file is an empty record.
    static func read(_ path: String) throws(Failure) -> SeedRecord {
        guard FileSystem.exists(path) else { return SeedRecord() }
        let text: String
        do {
            text = try FileSystem.readText(path)
        } catch {
            throw .failed("\(error)")
        }
        return try SeedRecord(parsing: text, from: path)
    }

    func write(to path: String) throws(PlatformError) {
        try FileSystem.writeAtomically(Array(text.utf8), to: path)
    }
}
