internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership

/// The routes below `/v1/regions`.
extension AdminRouter {
    static let regionRoutes: [(path: String, methods: [String])] = [
        ("/v1/regions", ["GET"]), ("/v1/regions/add", ["POST"]), ("/v1/regions/remove", ["POST"]),
        ("/v1/regions/rename", ["POST"]), ("/v1/regions/scope", ["POST"]),
        ("/v1/regions/forget", ["GET", "POST"]),
    ]

    func answerRegions(_ request: HTTPRequest, _ method: String) throws(AdminError) -> HTTPResponse
    {
        guard request.path != "/v1/regions" else { return .json(try backend.regions().json) }
        let body = method == "GET" ? .null : try json(in: request.body)
        func field(_ name: String) throws(AdminError) -> String {
            let parameter = request.parameter(name).map { String(decoding: $0, as: UTF8.self) }
            guard let text = method == "GET" ? parameter : body[name]?.string else {
                throw .refused("missing \(method == "GET" ? "parameter" : "text field") '\(name)'")
            }
            return text
        }
        let change: RegionChange
        switch request.path {
        case "/v1/regions/forget": return try forget(try field("region"), isMade: method != "GET")
        case "/v1/regions/add":
            let scope = body["scope"] ?? .null == .null ? nil : try Scope(parsing: field("scope"))
            change = .add(try field("region"), defaultScope: scope)
        case "/v1/regions/remove": change = .remove(try field("region"))
        case "/v1/regions/rename": change = .rename(try field("region"), to: try field("to"))
        default: change = .setDefaultScope(try Scope(parsing: field("scope")))
        }
        let report = try backend.changeRegions(change)
        log.info("region change accepted", ["path": .text(request.path), "body": .text(body.text)])
        return switch change {
        case .add, .remove: .json(report.json)
        case .rename, .setDefaultScope: .json(try backend.regions().json)
        }
    }

    private func forget(_ name: String, isMade: Bool) throws(AdminError) -> HTTPResponse {
        guard let region = try backend.regions().rows.first(where: { $0.name == name }) else {
            throw .refused("there is no region \(name)")
        }
        let nodes = region.members.map(\.description)
        guard !nodes.isEmpty else { throw .refused("region \(name) has no members left") }
        guard nodes.count <= TopologyChange.forgottenMax else {
            throw .refused(
                "region \(name) has \(nodes.count) members, but one change can forget at most "
                    + "\(TopologyChange.forgottenMax): forget them in parts with 'martletctl forget'"
            )
        }
        guard isMade else { return .json(try backend.planRemoval(.forget, of: nodes).json) }
        let report = try backend.remove(.forget, nodes)
        log.warn("region forgotten", ["region": .text(name)])
        return .json(report.json)
    }
}

extension Scope {
    init(parsing text: String) throws(AdminError) {
        guard let scope = Self.allCases.first(where: { $0.name == text.lowercased() }) else {
            throw .refused("'scope' must be local or global")
        }
        self = scope
    }
}

extension Keyspace.ScopeSetting {
    init(parsing text: String) throws(AdminError) {
        let scope = Scope.allCases.first { $0.name == text.lowercased() }
        guard scope != nil || text.uppercased() == "DEFAULT" else {
            throw .refused("'scope' must be local, global or DEFAULT")
        }
        self = scope.map(Self.scope) ?? .default
    }
}
