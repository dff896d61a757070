internal import MartletEssentials
internal import MartletLogging

extension AdminRouter {
    func answerBackup(
        _ request: HTTPRequest, _ method: String
    ) throws(AdminError) -> HTTPResponse {
        switch method {
        case "GET": return .json(try backend.backup().json)
        case "DELETE": return .json(try backend.stopBackup().json)
        default:
            let order = try BackupOrder(request.body)
            let report = try backend.beginBackup(order)
            log.info("backup operation started", ["folder": .text(report.folder)])
            return .json(report.json)
        }
    }
}
