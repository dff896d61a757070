internal import MartletAccessControl
internal import MartletEssentials
internal import MartletLogging

extension AdminRouter {
    func answerBackup(
        _ request: HTTPRequest, _ method: String, as user: User
    ) throws(AdminError) -> HTTPResponse {
        let text = request.parameter("operation")
        let operation = text.flatMap { Int(String(decoding: $0, as: UTF8.self)) }
        guard text == nil || operation != nil else {
            throw .refused("'operation' must be a number")
        }
        switch method {
        case "GET":
            let report = try backend.backup(operation: operation)
            return .json((AdminRights.hasFullAccess(user) ? report : report.summary).json)
        case "DELETE": return .json(try backend.stopBackup(operation: operation).json)
        default:
            let order = try BackupOrder(request.body)
            let report = try backend.beginBackup(order)
            log.info("backup operation started", ["folder": .text(report.folder)])
            return .json(report.json)
        }
    }
}
