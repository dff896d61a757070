internal import MartletAccessControl
internal import MartletEssentials
internal import MartletPlatform
internal import MartletSettings

/// Finds the members whose `password` differs from this node's.
///
/// A member adds a MAC of its password to the statistics that it sends, under the cluster secret.
/// The node that has asked replaces it by the verdict, so no report helps to guess a password.
struct PasswordComparison {
    private static let field = "password_mac"

    private let configuration: Configuration

    init(_ configuration: Configuration) { self.configuration = configuration }

    /// This node's statistics, for another member.
    func signed(_ statistics: JSON) -> JSON {
        let code = code(under: configuration.clusterSecret)
        return .object(statistics.members + [JSON.Member(Self.field, code)])
    }

    /// Another member's statistics, for a report.
    func judged(_ statistics: JSON) -> JSON {
        // The member has the other secret during a rotation.
        let own = [configuration.clusterSecret, configuration.alternateClusterSecret].map(code)
        let isSame = own.contains { $0 == statistics[Self.field] }
        return .object(
            statistics.members.filter { $0.name != Self.field }
                + [JSON.Member("same_password", .bool(isSame))])
    }

    private func code(under secret: Secret) -> JSON {
        guard configuration.password.isSet else { return .null }
        // The prefix keeps it apart from the MACs of the handshake.
        let message = Array("password \(configuration.password.revealed)".utf8)
        let code = Cryptography.hmacSHA256(key: Array(secret.revealed.utf8), message: message)
        return .string(String(decoding: code.hexadecimal, as: UTF8.self))
    }
}
