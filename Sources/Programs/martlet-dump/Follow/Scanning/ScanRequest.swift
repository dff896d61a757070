internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// What `verify` or `cutover` asks of a `Scanner`. It stands while the asker has the tool lock.
struct ScanRequest {
    let token: String
    /// To be copied again. Nil asks for the final comparison, after which the scanner writes
    /// nothing for as long as the request stands.
    let keys: [SourceKey]?

    static func load(from spool: Spool, of shard: Int) throws -> ScanRequest? {
        let request = try spool.load("\(shard).request") { json in
            json["token"]?.string.map {
                let keys = json["keys"]?.elements.compactMap(SourceKey.init)
                return ScanRequest(token: $0, keys: keys)
            }
        }
        return try request != nil && spool.isLocked(.tool) ? request : nil
    }

    func publish(in spool: Spool, for shard: Int) throws {
        let list = keys.map { [JSON.Member("keys", .array($0.map(\.json)))] } ?? []
        let json = JSON.object([JSON.Member("token", .string(token))] + list)
        try FileSystem.publish(Array(json.text.utf8), at: spool.path("\(shard).request"))
    }
}

extension ScanRequest {
    init(keys: [SourceKey]?) {
        self.init(token: String(UInt64.random(in: 0 ... .max), radix: 16), keys: keys)
    }
}

/// How far a `Scanner` is with a request.
struct ScanResponse {
    var token = ""
    var isDone = false
    var comparedCount = 0
    /// Of those, the keys that differed and were copied.
    var repairedCount = 0
    /// What the final comparison could not repair.
    var difference: String?

    static func load(from spool: Spool, of shard: Int) throws -> ScanResponse? {
        try spool.load("\(shard).response") { json in
            ScanResponse(
                token: json["token"]?.string ?? "", isDone: json["done"]?.bool == true,
                comparedCount: json["compared"]?.integer ?? 0,
                repairedCount: json["repaired"]?.integer ?? 0,
                difference: json["difference"]?.string)
        }
    }

    func publish(in spool: Spool, for shard: Int) throws {
        let json: JSON = [
            "token": .string(token), "done": .bool(isDone), "compared": .integer(comparedCount),
            "repaired": .integer(repairedCount), "difference": difference.map(JSON.string) ?? .null,
        ]
        try FileSystem.publish(Array(json.text.utf8), at: spool.path("\(shard).response"))
    }
}
