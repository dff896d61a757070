internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership

/// Changes after which partitions move.
extension AdminRouter {
    func answerLeave(_ request: HTTPRequest) throws(AdminError) -> HTTPResponse {
        let nodes = try nodes(in: request.body)
        let report = try backend.leave(nodes)
        log.info("decommission planned", ["nodes": .text(nodes.joined(separator: ","))])
        return .json(report.json)
    }

    func answerWeigh(_ request: HTTPRequest) throws(AdminError) -> HTTPResponse {
        let body = try json(in: request.body)
        guard let node = body["node"].map(word), !node.isEmpty,
            let weight = body["weight"]?.integer
        else {
            throw .refused("the body must be {\"node\": …, \"weight\": …}")
        }
        let report = try backend.weigh(node, weight: weight)
        log.info("member weight changed", ["node": .text(node), "weight": .integer(weight)])
        return .json(report.json)
    }

    func answerZone(_ request: HTTPRequest) throws(AdminError) -> HTTPResponse {
        let body = try json(in: request.body)
        guard let node = body["node"].map(word), let zone = body["zone"]?.string else {
            throw .refused("the body must be {\"node\": …, \"zone\": …}")
        }
        let report = try backend.rezone(node, zone: zone)
        log.info("member zone changed", ["node": .text(node), "zone": .text(zone)])
        return .json(report.json)
    }

    func answerReplace(_ request: HTTPRequest) throws(AdminError) -> HTTPResponse {
        let body = try json(in: request.body)
        guard let lost = body["node"].map(word), let heir = body["by"].map(word) else {
            throw .refused("the body must be {\"node\": …, \"by\": …}")
        }
        let report = try backend.replace(lost, by: heir)
        log.warn("member replaced", ["node": .text(lost), "by": .text(heir)])
        return .json(report.json)
    }

    func answerPartitions(_ request: HTTPRequest) throws(AdminError) -> HTTPResponse {
        let partitions = try number("partitions", in: request.body)
        let report = try backend.split(into: partitions)
        log.info("partitions split", ["partitions": .integer(partitions)])
        return .json(report.json)
    }

    func answerReplicas(_ request: HTTPRequest) throws(AdminError) -> HTTPResponse {
        let n = try number("n", in: request.body)
        let report = try backend.replicate(n)
        log.info("replication factor changed", ["n": .integer(n)])
        return .json(report.json)
    }

    func answerOrder(
        _ order: MovePlan.Order, _ request: HTTPRequest
    ) throws(AdminError) -> HTTPResponse {
        var plan: UInt64?
        if !request.body.isEmpty, let named = try json(in: request.body)["plan"] {
            plan = UInt64(word(named))
            guard plan != nil else { throw .refused("'plan' must be a number") }
        }
        let report = try backend.steer(order, plan: plan)
        log.info("plan command accepted", ["order": .text("\(order)")])
        return .json(report.json)
    }

    /// Reads `{"nodes": [3, 4]}`, where members may be named by their ids, too.
    func nodes(in body: [UInt8]) throws(AdminError) -> [String] {
        let nodes = try json(in: body)["nodes"]?.elements ?? []
        return nodes.map(word)
    }

    private func number(_ name: String, in body: [UInt8]) throws(AdminError) -> Int {
        guard let number = try json(in: body)[name]?.integer else {
            throw .refused("the body must be {\"\(name)\": …}")
        }
        return number
    }

    private func word(_ node: JSON) -> String {
        node.integer.map(String.init) ?? node.string ?? ""
    }

    func json(in body: [UInt8]) throws(AdminError) -> JSON {
        do throws(JSON.ParsingError) {
            return try JSON(parsing: body)
        } catch {
            throw .refused("the body is not valid JSON: \(error)")
        }
    }
}
