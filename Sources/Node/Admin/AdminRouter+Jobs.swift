internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// The routes of jobs and hot keys. Each is a `DKEYS` command, and needs that command's permission.
extension AdminRouter {
    static let jobPaths = ["/v1/jobs", "/v1/hot-keys"]

    /// The members of a body that are positional arguments, by kind.
    private static let positional = [
        "aggregate": [], "mapreduce": ["map", "reduce"], "delete": ["match"],
        "expire": ["match", "seconds"],
    ]

    func answerJobs(_ request: HTTPRequest, _ method: String, as user: User) throws(AdminError)
        -> HTTPResponse
    {
        let arguments = [Array("DKEYS".utf8)] + (try Self.arguments(of: request, method))
        guard user.denial(of: ArgumentList(arguments)) == nil else {
            let name = String(decoding: arguments[1], as: UTF8.self)
            let keys = ["delete", "expire"].contains(name) ? " and write access to all keys" : ""
            return .error(403, "this user may not do that: it needs '+dkeys|\(name)'\(keys)")
        }
        let reply = try backend.runKeysCommand(arguments, as: user)
        if let error = reply.errorLine {
            return .error(["ERR": 400, "NOPERM": 403][error.code] ?? 503, error.message)
        }
        if case .array = reply { return .json(["jobs": JSON(reply)]) }
        if case .bulk = reply { return .json(["id": JSON(reply)]) }
        return .json(JSON(reply))
    }

    private static func arguments(of request: HTTPRequest, _ method: String) throws(AdminError)
        -> [[UInt8]]
    {
        guard request.path == "/v1/jobs" else {
            return [Array("hot".utf8)] + (request.parameter("count").map { [$0] } ?? [])
        }
        guard method != "POST" else { return try arguments(ofJob: request.body) }
        guard let id = request.parameter("id") else {
            guard method == "GET" else { throw .refused("missing parameter 'id'") }
            return [Array("jobs".utf8)]
        }
        return [Array((method == "GET" ? "status" : "cancel").utf8), id]
    }

    /// Every other member is the option of that name, without its underscores.
    private static func arguments(ofJob bytes: [UInt8]) throws(AdminError) -> [[UInt8]] {
        guard let body = try? JSON(parsing: bytes), let kind = body["kind"]?.string,
            let names = positional[kind]
        else {
            throw .refused(
                "the body must be a JSON object whose 'kind' is "
                    + "aggregate, mapreduce, delete or expire"
            )
        }
        var words = [kind]
        for name in names { words.append(try text(of: body[name], named: name)) }
        for member in body.members where member.name != "kind" && !names.contains(member.name) {
            let option = member.name.filter { $0 != "_" }
            switch member.value.bool {
            case true?: words.append(option)
            case false?: break
            case nil: words += [option, try text(of: member.value, named: member.name)]
            }
        }
        return (words + ["async"]).map { Array($0.utf8) }
    }

    private static func text(of value: JSON?, named name: String) throws(AdminError) -> String {
        guard let text = value?.string ?? value?.integer.map(String.init) else {
            throw .refused("'\(name)' must be a string or an integer")
        }
        return text
    }
}

extension JSON {
    /// A map becomes an object, in which keys and prefixes also appear in hexadecimal.
    fileprivate init(_ reply: Reply) {
        switch reply {
        case .integer(let value): self = .integer(Int(value))
        case .double(let value): self = value.isFinite ? .number(value) : .null
        case .bulk(let bytes): self = .readable(bytes)
        case .array(let items): self = .array(items.map { JSON($0) })
        case .map(let items):
            var members: [Member] = []
            for index in stride(from: 1, to: items.count, by: 2) {
                let name = JSON(items[index - 1]).string ?? ""
                members.append(Member(name, JSON(items[index])))
                if name == "key" || name == "prefix", case .bulk(let bytes) = items[index] {
                    members.append(Member(name + "_hex", .hexadecimal(bytes)))
                }
            }
            self = .object(members)
        case .null, .nullArray, .simple, .error, .set, .push, .boolean, .bigNumber, .verbatim,
            .pairs,
            .keyed, .decimal, .versioned:
            self = .null
        }
    }
}
