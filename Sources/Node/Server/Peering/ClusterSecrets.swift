internal import MartletAccessControl
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings

/// The secrets with which the side that opens a peer connection authenticates.
///
/// The acceptor signs first, always with its `cluster-secret`, and the opener continues with
/// whichever of its own secrets matches. So two nodes connect as long as each knows the other's
/// `cluster-secret`, and the handshake needs no field for a rotation.
struct ClusterSecrets: Sendable {
    static let mismatch = "its 'cluster-secret' differs from this node's"

    private let keys: [[UInt8]]

    init(_ configuration: Configuration) {
        let alternates = [configuration.alternateClusterSecret].filter(\.isSet)
        keys = ([configuration.clusterSecret] + alternates).map { Array($0.revealed.utf8) }
    }

    /// The secret with which `code` was made of `message`; nil if it is none of these.
    func key(of code: [UInt8], over message: [UInt8]) -> [UInt8]? {
        keys.first {
            Cryptography.constantTimeEquals(
                code, Cryptography.hmacSHA256(key: $0, message: message))
        }
    }

    /// The opener's response to a welcome; nil if the acceptor has not proven a known secret.
    func proof(for welcome: PeerHandshake.Welcome, to hello: PeerHandshake.Hello) -> [UInt8]? {
        func transcript(_ role: PeerHandshake.Role) -> [UInt8] {
            PeerHandshake.transcript(
                role, hello: hello, acceptorID: welcome.nodeID, acceptorNonce: welcome.nonce)
        }
        return key(of: welcome.code, over: transcript(.acceptor)).map {
            Cryptography.hmacSHA256(key: $0, message: transcript(.opener))
        }
    }
}

extension Configuration {
    /// Why this node must have no peers; nil if it may.
    ///
    /// A peer reads and writes everything. So the peer port must not be open to anyone whom the
    /// client port would refuse. The password cannot serve as the secret: clients know it, and the
    /// handshake lets anyone guess its key offline.
    func refusalOfPeers(users: UserRecords) -> String? {
        // With a CA of its own, the cluster tells nodes from strangers by their certificates.
        let needsCertificate = tls == .yes && tlsClientAuthentication == .yes && tlsCAFile.isEmpty
        guard !clusterSecret.isSet, password.isSet || needsCertificate || !users.admitsAnyone
        else { return nil }
        return "clients must authenticate, so nodes must too: give every node the same "
            + "'cluster-secret', such as the output of 'openssl rand -hex 32'"
    }

    /// The same for a member of this cluster, which needs no peers while it is alone.
    func refusalOfPeers(in topology: Topology) -> String? {
        topology.activeMembers.count > 1 ? refusalOfPeers(users: topology.users) : nil
    }
}
