internal import MartletAdmin
internal import MartletPlatform
internal import MartletSessions
internal import MartletSettings
internal import Synchronization

extension NodeTLS {
    /// Why the admin port does not serve a request that came over such a connection, or nil.
    func refusal(of request: HTTPRequest) -> HTTPResponse? {
        guard request.isEncrypted else {
            guard mode == .yes else { return nil }
            return .error(400, "this port requires TLS (use https://, or martletctl --tls)")
        }
        guard clientAuthentication == .yes, !request.hasCertificate,
            !AdminRouter.probes.contains(request.path)
        else { return nil }
        return .error(403, "a client certificate is required (use --cert and --key)")
    }

    func metrics(plaintext: [PlaintextCounts]) -> [Metric] {
        let expiry = loaded.map {
            [
                MetricSample(Double($0.nodeExpiry), ["certificate": "node"]),
                MetricSample(Double($0.caExpiry), ["certificate": "ca"]),
            ]
        }
        return [
            Metric(
                "martlet_tls_certificate_expiry_timestamp_seconds", .gauge,
                "Unix time at which the node's TLS certificate, or the first CA above it, expires.",
                expiry ?? []),
            .counter(
                "martlet_tls_reload_failures_total",
                "Failed TLS certificate reloads; the previous certificates stayed in use.",
                reloadFailures.load(ordering: .relaxed)),
            .counter(
                "martlet_tls_handshake_failures_total",
                "Incoming connections that failed the TLS handshake, timed out or did not use TLS.",
                handshakeFailures.load(ordering: .relaxed)),
            Metric(
                "martlet_tls_plaintext_connections", .gauge,
                "Open TCP connections of clients and peers that are not encrypted.",
                [
                    MetricSample(
                        Double(plaintext.reduce(0) { $0 + $1.clients }), ["port": "client"]),
                    MetricSample(Double(plaintext.reduce(0) { $0 + $1.peers }), ["port": "peer"]),
                ]),
        ]
    }
}

/// The connections of one shard that `tls yes` would close.
struct PlaintextCounts {
    let clients: Int
    let peers: Int

    init(_ shard: Shard) {
        clients = shard.clients.allSessions.count { $0.stream.isPlaintext }
        peers = shard.peers.plaintextCount
    }
}
