public import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
public import MartletLogging
internal import MartletMembership
internal import MartletPlacement
public import MartletSettings

/// Turns requests to the admin port into answers. Does no I/O of its own.
///
///     GET  /              the dashboard; its files are below /dashboard/
///     GET  /health        200 as long as the process answers; no password needed
///     GET  /ready         200 when the node serves requests, 503 and the reason when not; likewise
///     GET  /serving       the same for load balancers: also 200 when no other node is fitter
///     GET  /metrics       Prometheus' text format
///     GET  /v1            the addresses below
///     GET  /v1/status     `StatusReport`
///     GET  /v1/statistics `StatisticsReport`
///     GET  /v1/ring       `RingReport`
///     GET  /v1/hints      `HintReport`
///     GET  /v1/indexes    `IndexReport`
///     GET  /v1/repair     `RepairReport`; with `?partitions` each partition, too
///     POST /v1/repair     `RepairOrder`: replicas compare what they hold now
///     GET  /v1/keyspaces  `KeyspaceReport`
///     PUT  /v1/keyspaces  makes the keyspace `?prefix=` (percent-encoded), or changes what is
///                         named of it: `{"n": 2, "r": 1, "w": "QUORUM", "pw": "DEFAULT"}`
///     DELETE /v1/keyspaces   removes the keyspace `?prefix=`
///     GET  /v1/transfers  `TransferReport`
///     POST /v1/leave      `{"nodes": [3]}`: members give up what they hold, and leave then
///     POST /v1/weigh      `{"node": 3, "weight": 200}` gives a member another weight
///     POST /v1/zone       `{"node": 3, "zone": "b"}` puts a member into another zone
///     POST /v1/replace    `{"node": 3, "by": 4}`: a member takes the place of one that is lost
///     POST /v1/partitions `{"partitions": 512}` splits partitions until they are so many
///     POST /v1/replicas   `{"n": 5}` sets the cluster's number of replicas
///     GET  /v1/plan       `TransferReport`, with all of `PlanReport`; with parameters a `DryRun`
///     POST /v1/commit     begins the plan; with `{"plan": 17}` only if it has that number
///     POST /v1/pause, /v1/resume, /v1/abort   likewise
///     GET  /v1/forget     `RemovalReport`: what it would mean to forget `?nodes=3,4`
///     POST /v1/forget     `{"nodes": [3, 4]}` forgets members that are lost; /v1/remove, too
///     GET  /v1/recover    the same of a cluster that has lost a majority of its voters with them
///     POST /v1/recover    `{"nodes": [3, 4, 5]}` goes on without them
///     GET  /v1/regions    `RegionReport`
///     POST /v1/regions/add     `{"region": "us", "scope": "local"}` plans its replicas
///     POST /v1/regions/remove  `{"region": "us"}` plans to take them and its members away
///     POST /v1/regions/rename  `{"region": "default", "to": "eu"}`
///     POST /v1/regions/scope   `{"scope": "global"}` sets the default scope
///     GET, POST /v1/regions/forget   as /v1/forget, for all members of `region`
///     GET  /v1/backup     `BackupReport`
///     POST /v1/backup     `BackupOrder`: makes a backup of this node, or looks after those there
///     DELETE /v1/backup   ends what is under way of these
///     GET  /v1/upgrade    `UpgradeReport`
///     POST /v1/upgrade/finalize   raises the cluster's feature level
///     GET  /v1/explain    `KeyReport`; `?key=` percent-encoded, and optionally `&db=`
///     POST /v1/jobs       starts a job: `{"kind": "aggregate", "match": "user:*"}`
///     GET  /v1/jobs       the jobs; with `?id=` one job and its result
///     DELETE /v1/jobs     cancels the job `?id=`
///     GET  /v1/hot-keys   the most read and written keys; optionally `?count=`
///     GET  /v1/config     `{"settings": [{"name", "value"}]}`; `?pattern=` as for CONFIG GET
///     PUT  /v1/config     `{"name", "value"}` changes a setting (POST does, too)
///     POST /v1/config/rewrite   makes the configuration file say what the server does
///     GET  /v1/metrics    `{"metrics": [`Metric`]}`; `?pattern=` of names
///
/// Every refusal is `{"error": "…"}` with a fitting status.
public struct AdminRouter: Sendable {
    let backend: any AdminBackend
    private let configuration: ConfigurationStore
    /// Its own, so that whoever guesses here keeps no client out, nor the other way round.
    private let logins: LoginGuard
    private let users: UserDirectory?
    let audit: AuditLog?
    let log: Log

    /// - Parameter users: nil while the node is starting and does not know them.
    public init(
        backend: any AdminBackend, configuration: ConfigurationStore,
        logins: LoginGuard = LoginGuard(), users: UserDirectory? = UserDirectory(),
        audit: AuditLog? = nil, log: Log
    ) {
        self.backend = backend
        self.configuration = configuration
        self.logins = logins
        self.users = users
        self.audit = audit
        self.log = log
    }

    /// What an orchestrator asks for, over and over.
    public static let probes = ["/health", "/ready", "/serving"]

    private static let routes = commonRoutes + regionRoutes
    private static let commonRoutes: [(path: String, methods: [String])] = [
        ("/", ["GET"]), ("/health", ["GET"]), ("/ready", ["GET"]), ("/metrics", ["GET"]),
        ("/serving", ["GET"]), ("/v1", ["GET"]), ("/v1/status", ["GET"]), ("/v1/ring", ["GET"]),
        ("/v1/statistics", ["GET"]),
        ("/v1/hints", ["GET"]), ("/v1/indexes", ["GET"]), ("/v1/repair", ["GET", "POST"]),
        ("/v1/keyspaces", ["GET", "PUT", "DELETE"]),
        ("/v1/transfers", ["GET"]), ("/v1/leave", ["POST"]), ("/v1/weigh", ["POST"]),
        ("/v1/zone", ["POST"]), ("/v1/replace", ["POST"]), ("/v1/plan", ["GET"]),
        ("/v1/partitions", ["POST"]), ("/v1/replicas", ["POST"]),
        ("/v1/commit", ["POST"]), ("/v1/pause", ["POST"]), ("/v1/resume", ["POST"]),
        ("/v1/abort", ["POST"]), ("/v1/remove", ["GET", "POST"]),
        ("/v1/forget", ["GET", "POST"]), ("/v1/recover", ["GET", "POST"]),
        ("/v1/backup", ["GET", "POST", "DELETE"]),
        ("/v1/upgrade", ["GET"]), ("/v1/upgrade/finalize", ["POST"]),
        ("/v1/explain", ["GET"]), ("/v1/config", ["GET", "PUT", "POST"]),
        ("/v1/config/rewrite", ["POST"]), ("/v1/metrics", ["GET"]),
        ("/v1/jobs", ["GET", "POST", "DELETE"]), ("/v1/hot-keys", ["GET"]),
    ]

    public func respond(to request: HTTPRequest) -> HTTPResponse {
        // Probes of an orchestrator have no password, and these two give nothing away.
        let access = AdminAccess(
            configuration: configuration.current, logins: logins, users: users, audit: audit)
        guard !Self.probes.contains(request.path) else { return route(request, access, as: nil) }
        switch access.check(request) {
        case .refused(let refusal):
            if refusal.delayMs > 0 {
                log.warn("wrong password at the admin port", ["client": .text(request.client)])
            }
            return refusal
        case .admitted(let user):
            let response = route(request, access, as: user)
            let isRouted = ![404, 405].contains(response.status)
            if !request.isReadOnly, isRouted { record(request, by: user, response) }
            return response
        }
    }

    /// - Parameter user: nil for a probe.
    private func route(_ request: HTTPRequest, _ access: AdminAccess, as user: User?)
        -> HTTPResponse
    {
        // libmicrohttpd leaves out the body of an answer to HEAD.
        let method = request.method == "HEAD" ? "GET" : request.method
        if method == "GET", let file = AdminPage.file(at: request.path) { return file }
        guard let route = Self.routes.first(where: { $0.path == request.path }) else {
            return .error(404, "no such route: '\(request.path)' (see /v1)")
        }
        guard route.methods.contains(method) else {
            let allowed = route.methods.joined(separator: ", ")
            var response = HTTPResponse.error(405, "'\(request.path)' accepts only \(allowed)")
            response.headers.append((name: "Allow", value: allowed))
            return response
        }
        if method != "GET", let refusal = access.refusalToChange(of: request) { return refusal }

        do throws(AdminError) {
            if let user, Self.jobPaths.contains(request.path) {
                return try answerJobs(request, method, as: user)
            }
            if let user, request.path == "/v1/backup" {
                return try answerBackup(request, method, as: user)
            }
            return try answer(request, method)
        } catch {
            switch error {
            case .unavailable(let reason): return .error(503, reason)
            case .refused(let reason): return .error(400, reason)
            }
        }
    }

    private func answer(
        _ request: HTTPRequest, _ method: String
    ) throws(AdminError) -> HTTPResponse {
        switch request.path {
        case "/health": return .text(200, "ok")
        case "/ready":
            return backend.unreadiness.map { .text(503, $0) } ?? .text(200, "ready")
        case "/serving":
            return backend.reasonToAvoid.map { .text(503, $0) } ?? .text(200, "serving")
        case "/metrics":
            let text = Metric.text(try backend.metrics())
            return HTTPResponse(contentType: Metric.contentType, body: Array(text.utf8))
        case "/v1":
            return .json(["paths": .array(Self.routes.map { .string($0.path) })])
        case "/v1/status": return .json(try backend.status().json)
        case "/v1/statistics": return .json(try backend.statistics().json)
        case "/v1/ring": return .json(try backend.ring().json)
        case "/v1/hints": return .json(try backend.hints().json)
        case "/v1/indexes": return .json(["indexes": .array(try backend.indexes().map(\.json))])
        case "/v1/repair":
            let report =
                method == "POST"
                ? try backend.compareNow(try RepairOrder(request.body))
                : try backend.repair(listsPartitions: request.parameter("partitions") != nil)
            return .json(report.json)
        case "/v1/keyspaces": return try answerKeyspaces(request, method)
        case "/v1/transfers": return .json(try backend.transfers().json)
        case "/v1/leave": return try answerLeave(request)
        case "/v1/partitions": return try answerPartitions(request)
        case "/v1/replicas": return try answerReplicas(request)
        case "/v1/weigh": return try answerWeigh(request)
        case "/v1/zone": return try answerZone(request)
        case "/v1/replace": return try answerReplace(request)
        case "/v1/plan":
            guard let dryRun = try DryRun(request, keyspaceChange: keyspaceChange) else {
                return .json(try backend.plan().json)
            }
            return .json(try backend.preview(dryRun).json)
        case "/v1/commit": return try answerOrder(.commit, request)
        case "/v1/pause": return try answerOrder(.pause, request)
        case "/v1/resume": return try answerOrder(.resume, request)
        case "/v1/abort": return try answerOrder(.abort, request)
        case "/v1/forget", "/v1/remove": return try answerRemoval(.forget, request, method)
        case "/v1/recover": return try answerRemoval(.recover, request, method)
        case let path where path.hasPrefix("/v1/regions"): return try answerRegions(request, method)
        case "/v1/upgrade": return .json(try backend.upgrade().json)
        case "/v1/upgrade/finalize": return .json(try backend.finalizeUpgrade().json)
        case "/v1/explain":
            guard let key = request.parameter("key") else {
                return .error(400, "missing parameter 'key': use /v1/explain?key=…")
            }
            let number = request.parameter("db").map { Int64(decimal: $0) } ?? 0
            guard let database = number.flatMap({ Database($0) }) else {
                return .error(400, "'db' must be 0 to \(Database.count - 1)")
            }
            return .json(try backend.explain(key: key, in: database).json)
        case "/v1/metrics":
            let glob = Glob(pattern(of: request))
            let metrics = try backend.metrics().filter { glob.matches(Array($0.name.utf8)) }
            return .json(["metrics": .array(metrics.map(\.json))])
        case "/v1/config": return method == "GET" ? showSettings(request) : change(request)
        default: return rewrite()
        }
    }

    private func pattern(of request: HTTPRequest) -> String {
        request.parameter("pattern").map { String(decoding: $0, as: UTF8.self) } ?? "*"
    }

    private func showSettings(_ request: HTTPRequest) -> HTTPResponse {
        let settings = configuration.get([pattern(of: request)]).map { setting in
            JSON.object([
                JSON.Member("name", .string(setting.name)),
                JSON.Member("value", .string(setting.value)),
            ])
        }
        return .json(["settings": .array(settings)])
    }

    private func change(_ request: HTTPRequest) -> HTTPResponse {
        let body: JSON
        do throws(JSON.ParsingError) {
            body = try JSON(parsing: request.body)
        } catch {
            return .error(400, "the body is not valid JSON: \(error)")
        }
        let value: String? =
            switch body["value"] {
            case .string(let text): text
            case .integer(let number): String(number)
            case .bool(let flag): flag ? "yes" : "no"
            case .none, .some: nil
            }
        guard let name = body["name"]?.string, let value else {
            return .error(400, "the body must be {\"name\": …, \"value\": …}")
        }
        do throws(ConfigurationError) {
            try configuration.set([(name: name, value: value)])
        } catch {
            return .error(400, error.description)
        }
        let shown = Setting.named(name)?.shown(in: configuration.current) ?? value
        log.info("setting changed", ["name": .text(name.lowercased()), "value": .text(shown)])
        return .json(["name": .string(name), "value": .string(shown), "scope": "node"])
    }

    private func rewrite() -> HTTPResponse {
        do throws(ConfigurationError) {
            for warning in try configuration.rewrite() { log.warn(warning, [:]) }
        } catch {
            return .error(error == .noFile ? 400 : 500, error.description)
        }
        return .json(["path": .string(configuration.path ?? "")])
    }
}
