internal import MartletClient
internal import MartletPlatform

/// The cluster's numbered databases, with a client for each one that is used.
final class Databases {
    static let countMax = 16

    /// The client of database 0.
    let client: Martlet
    let clusterID: String
    /// Whether it was following a Redis when it was first asked.
    let isFollowing: Bool
    /// 1 until the cluster's upgrade is finalized.
    let count: Int
    private let base: Martlet.Configuration
    private var others: [Int: Martlet] = [:]

    /// The feature level that brought databases.
    private static let level = 3

    init(_ configuration: Martlet.Configuration) async throws {
        base = configuration
        client = try Martlet(configuration)
        let info = try await client.infoFields()
        guard let id = info["cluster_id"] else {
            throw Failure.failed("the server is not a Martlet node")
        }
        (clusterID, isFollowing) = (id, info["follower"] != nil)
        count = info["feature_level"].flatMap { Int($0) } ?? 0 >= Self.level ? Self.countMax : 1
    }

    func client(of database: Int) throws -> Martlet {
        guard database != 0 else { return client }
        guard database < count else {
            throw Failure.failed(
                "the cluster has no database \(database) until its upgrade is finalized")
        }
        if let known = others[database] { return known }
        let made = try Martlet(configuration(of: database))
        others[database] = made
        return made
    }

    func reader(of database: Int, pattern: String, wholeSizeMax: Int) throws -> DatabaseReader {
        DatabaseReader(
            client: try client(of: database), configuration: configuration(of: database),
            pattern: pattern, wholeSizeMax: wholeSizeMax)
    }

    private func configuration(of database: Int) -> Martlet.Configuration {
        var configuration = base
        configuration.database = database
        return configuration
    }
}
