extension Setting {
    static let addresses: [Setting] = [
        Setting(
            .addresses, "listen", repeatable: \.listeners, ListenAddressType(),
            default: "127.0.0.1:7379",
            "addresses for client connections",
            """
            Clients speak the Redis protocol. At least one address must be TCP. Port 0 picks a free
            port. [::] also accepts IPv4, unless the port is also bound for IPv4. An address that
            other machines can reach needs a 'password' (see 'protected-mode').
            """),
        Setting(
            .addresses, "unixsocketperm", \.unixSocketPermissions, Permissions(), default: "700",
            "permissions of the Unix sockets in 'listen'",
            """
            A client needs write permission: 770 admits the server's group, 777 every user.
            """),
        Setting(
            .addresses, "peer-listen", \.peerListen, Address(allowsPortZero: true),
            default: "127.0.0.1:7380",
            "address for connections from other nodes",
            """
            An address that other machines can reach needs a 'cluster-secret' (see
            'protected-mode').
            """),
        Setting(
            .addresses, "admin-listen", \.adminListen, Address(allowsPortZero: true),
            default: "127.0.0.1:7381",
            "HTTP address for martletctl, Prometheus and browsers",
            """
            Serves /metrics, health checks, the JSON API under /v1 and the admin page. An address
            that other machines can reach needs a 'password' (see 'protected-mode').
            """),
        Setting(
            .addresses, "sentinel-listen", \.sentinelListen,
            Automatic(Address(), word: ""), default: "",
            "address of a port that is only a Redis Sentinel",
            """
            For clients that reject a sentinel which is also a data server, or that subscribe to all
            its channels. It has the users and the TLS settings of the client port, which answers
            SENTINEL in any case. Redis uses port 26379. Empty: no such port.
            """),
        Setting(
            .addresses, "advertise", \.advertise,
            Automatic(Address(), word: ""), default: "",
            "client address to announce, if not 'listen'",
            """
            Returned by CLUSTER SLOTS, SHARDS and NODES. The default is the first address of
            'listen' that is not loopback; for 0.0.0.0 or [::] it uses the host of the peer address.
            Set it behind NAT, or where clients and peers use different networks. A wrong value
            misdirects cluster-aware clients; plain clients never see it.
            """),
        Setting(
            .addresses, "peer-advertise", \.peerAdvertise,
            Automatic(Address(), word: ""), default: "",
            "peer address to announce, if not 'peer-listen'",
            """
            Other nodes connect to it. Required when 'peer-listen' is 0.0.0.0 or [::], and behind
            NAT. A wrong value makes this node unreachable for the others.
            """),
        Setting(
            .addresses, "admin-advertise", \.adminAdvertise,
            Automatic(Address(), word: ""), default: "",
            "admin address to announce, if not 'admin-listen'",
            """
            Every node's status lists the admin addresses of all members, and martletctl connects to
            them for backups and autoscaling. For 0.0.0.0 or [::] the default uses the host of the
            peer address.
            """),
        Setting(
            .addresses, "sentinel-advertise", \.sentinelAdvertise,
            Automatic(Address(), word: ""), default: "",
            "sentinel address to announce, if not 'sentinel-listen'",
            """
            Returned by SENTINEL SENTINELS on the other nodes' sentinel ports. For 0.0.0.0 or [::]
            the default uses the host of the announced client address.
            """),
    ]
}
