extension Martlet {
    /// What a client is told when it is made. The defaults are right for most.
    public struct Configuration: Sendable {
        /// Some nodes of the cluster, each as `host`, `host:port` or `[ipv6]:port`.
        public var nodes: [String]
        /// The ACL user; nil for the default user.
        public var user: String?
        /// Never printed. ``Martlet/setPassword(_:)`` changes it for a running client.
        public var password: String?
        /// The numbered database that all commands of this client use, 0 to 15.
        public var database = 0
        /// How long a call may take. Longer than the nodes' own `request-timeout-ms`, or their word
        /// on why a command failed comes too late.
        public var timeout = Duration.seconds(5)
        /// How long a read, or a write with a token, waits for one node before another is
        /// asked, too.
        public var readPatience = Duration.seconds(1)
        /// Whether a read of a key does so sooner: after four times what that node has taken
        /// lately, 10 ms at least. With all other repetitions that adds a fifth to the calls at
        /// most.
        public var hedgesReads = true
        /// After so long without work a connection is asked whether its node is still there.
        public var keepAlive = Duration.seconds(5)
        /// Who hears of calls and connections, for metrics, logs and traces.
        public var observer: (any ClientObserver)?
        /// Whether commands go to the nodes that hold their keys. If not, they go to `nodes` only,
        /// which hand them on: for clients behind a load balancer or a tunnel.
        public var followsRing = true
        /// The region whose nodes get the commands while it can be reached. Without one, that is
        /// the region of the first of `nodes` to respond.
        public var region: String?
        /// Encrypts the connections, and verifies the nodes' certificates.
        public var tls: TLS?
        /// Makes what stands between each connection and its socket, instead of `tls`.
        public var transport: TransportMaker?
        /// How the node is chosen among those that hold a key.
        public var balancing = Balancing.powerOfTwoChoices
        /// More than one is of use where large values would keep small ones waiting.
        public var connectionsPerNode = 1
        /// Whether commands that return values use other connections than plain writes, so that a
        /// node which closes a connection for its large replies leaves no write's outcome unknown.
        /// That doubles the number of connections: see <doc:Connections>.
        public var isolatesReads = true
        /// How many transactions and watches can run at one node at a time. Each has a connection
        /// of its own, and further ones wait.
        public var transactionsPerNode = 16
        /// The quorums of all commands of this client that do not say otherwise.
        public var consistency = Consistency()
        /// Calls that may be under way or wait at once; more are refused with
        /// `ClientError.Code.busy`.
        public var callsMax = 65_536

        public init(nodes: [String]) { self.nodes = nodes }

        func settings() throws(ClientError) -> Switchboard.Settings {
            var seeds: [Endpoint] = []
            for node in nodes {
                guard let endpoint = Endpoint(node) else {
                    throw Self.misuse(
                        "'\(Self.redacted(node))' is not a valid node address: expected host, "
                            + "host:port or [ipv6]:port")
                }
                if !seeds.contains(endpoint) { seeds.append(endpoint) }
            }
            guard !seeds.isEmpty else { throw Self.misuse("a client needs at least one node") }
            guard 1...64 ~= connectionsPerNode, callsMax > 0 else {
                throw Self.misuse("connectionsPerNode must be 1 to 64, callsMax at least 1")
            }
            guard 1...1024 ~= transactionsPerNode else {
                throw Self.misuse("transactionsPerNode must be 1 to 1024")
            }
            guard 0...15 ~= database else { throw Self.misuse("database must be 0 to 15") }
            var pool = Pool.Settings(seeds: seeds)
            pool.connectionsPerNode = connectionsPerNode
            pool.exclusiveConnectionsPerNode = transactionsPerNode
            pool.isolatesReads = isolatesReads
            pool.greeting = greeting
            (pool.followsRing, pool.region) = (followsRing, region)
            pool.wantsPushes = true
            pool.balancing = balancing
            pool.checkNs = keepAlive.clampedNs
            pool.seed = .random(in: 0 ... .max)
            return Switchboard.Settings(
                pool: pool, readPatienceNs: readPatience.clampedNs, callsMax: callsMax,
                hedgesReads: hedgesReads)
        }

        /// The commands with which a connection begins.
        private var greeting: [[UInt8]] {
            let quorums = consistency.allWords.map(\.storedBytes)
            var more = quorums.isEmpty ? [] : [["CONSISTENCY".storedBytes] + quorums]
            if database != 0 { more.append(["SELECT", String(database)].map(\.storedBytes)) }
            return [Self.hello(user: user, password: password)] + more.map(Command.encode)
        }

        static func hello(user: String? = nil, password: String?) -> [UInt8] {
            let isAnonymous = user == nil && password == nil
            let identity = isAnonymous ? [] : ["AUTH", user ?? "default", password ?? ""]
            return Command.encode((["HELLO", "3"] + identity).map(\.storedBytes))
        }

        /// An address without the credentials and options that a URL or connection string may have.
        fileprivate static func redacted(_ node: String) -> String {
            var shown = node[...]
            if let end = node.lastIndex(of: "@") { shown = "<redacted>" + node[end...] }
            guard let start = shown.firstIndex(where: { "?,;".contains($0) }) else {
                return String(shown)
            }
            return shown[...start] + "<redacted>"
        }

        private static func misuse(_ message: String) -> ClientError {
            ClientError(.misuse, message, .notDone)
        }
    }
}

// `print`, `dump` and test frameworks all show the mirror.
extension Martlet.Configuration: CustomReflectable {
    public var customMirror: Mirror {
        Mirror(
            self,
            children: [
                "nodes": nodes.map(Self.redacted),
                "user": user as Any,
                "password": password.map { _ in "<redacted>" } as Any,
                "database": database, "timeout": timeout, "readPatience": readPatience,
                "hedgesReads": hedgesReads,
                "keepAlive": keepAlive, "hasObserver": observer != nil, "followsRing": followsRing,
                "tls": tls as Any, "hasTransport": transport != nil, "balancing": balancing,
                "connectionsPerNode": connectionsPerNode, "isolatesReads": isolatesReads,
                "transactionsPerNode": transactionsPerNode, "consistency": consistency,
                "callsMax": callsMax,
            ], displayStyle: .struct)
    }
}
