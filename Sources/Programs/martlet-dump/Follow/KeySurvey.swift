internal import MartletCommands
internal import MartletFollowing

/// Finds the keys of a source that the cluster cannot take, without copying any.
///
/// It asks for the type and size of every key. It reads those that may be too large, and a sample
/// of the others, since only a value shows in which format the source saves it.
struct KeySurvey {
    /// Of the sample of each type from one primary. A scan returns keys in the order of their
    /// hashes, so the first ones are as good as any.
    private static let (sampleCountMax, sampleSizeMax) = (1000, 32 << 20)

    private let limits: ServerLimits
    private let scans: Bool
    private(set) var refused = Omissions()
    private(set) var decodedCount = 0
    /// By type.
    private var samples: [String: (count: Int, size: Int)] = [:]

    /// - Parameter scans: whether the follower will read the keys, rather than get a snapshot.
    init(_ limits: ServerLimits, scans: Bool) { (self.limits, self.scans) = (limits, scans) }

    mutating func inspect(_ reader: SourceReader, _ selection: KeySelection) async throws {
        samples = [:]
        for database in try reader.connection.databases().map(\.number) {
            try await reader.connection.scan(database) { page in
                let names = page.filter(selection.includes)
                guard database < KeySelection.databaseCount else {
                    for name in names { refused.note("key in database \(database)", name: name) }
                    return
                }
                let facts = try zip(names, zip(reader.types(of: names), reader.sizes(of: names)))
                let chosen = facts.filter { needsReading($0, type: $1.0, size: $1.1) }.map(\.0)
                try await reader.read(chosen, in: database) { readings in
                    for reading in readings { try await inspect(reading) }
                }
            }
        }
    }

    /// Notes the key if its name or type rules it out.
    private mutating func needsReading(_ name: [UInt8], type: String, size: Int) -> Bool {
        guard SourceReader.supports(type: type) else {
            refused.note("module type \(type)", name: name)
            return false
        }
        guard name.count <= KeyRequest.keySizeMax else {
            refused.note(Applier.tooLarge, name: name)
            return false
        }
        guard limits.surelyHolds(type: type, size: size) else { return true }
        let sample = samples[type] ?? (0, 0)
        guard sample.count < Self.sampleCountMax, sample.size < Self.sampleSizeMax else {
            return false
        }
        samples[type] = (sample.count + 1, sample.size + size)
        return true
    }

    /// Decides as the follower will.
    private mutating func inspect(_ reading: SourceReader.Reading) async throws {
        switch reading.contents {
        case .absent: break
        case .unsupported(let type): refused.note(type, name: reading.key)
        case .noRoom: if scans { refused.note(SourceReader.noRoom, name: reading.key) }
        case .value(let value):
            decodedCount += 1
            let write = try await ValueWrite(value, key: reading.key, expiryMs: nil, limits)
            if write == nil { refused.note(Applier.tooLarge, name: reading.key) }
        }
    }
}
