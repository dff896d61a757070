internal import MartletAccessControl
internal import MartletEssentials
internal import MartletLogging
internal import MartletSettings

extension AdminRouter {
    /// Writes a request that changes something, and its outcome, to the audit log.
    func record(_ request: HTTPRequest, by user: User, _ response: HTTPResponse) {
        // A setting is changed by the body, but may have been put into the query by mistake.
        let query = request.query.map {
            Array($0.name.utf8) + [UInt8(ascii: "=")]
                + (request.path == "/v1/config" ? Redaction.placeholder : $0.value)
        }
        audit?.record(
            .httpRequest, user: user.name, client: request.client,
            [
                "method": .text(request.method), "path": .text(request.path),
                "status": .integer(response.status),
                "query": .bytes(Array(query.joined(separator: "&".utf8)), countMax: 256),
                "body": .text(Self.shownBody(of: request)),
            ])
    }

    /// Only a setting can be a secret. Its value is shown if the setting is known to be none.
    private static func shownBody(of request: HTTPRequest) -> String {
        guard request.path == "/v1/config" else {
            return String(decoding: request.body, as: UTF8.self)
        }
        let hidden = JSON.string(String(decoding: Redaction.placeholder, as: UTF8.self))
        let body = try? JSON(parsing: request.body)
        let setting = body?["name"]?.string.flatMap { Setting.named($0) }
        let value = setting?.isSecret == false ? body?["value"] : nil
        let shown: JSON = [
            "name": setting.map { .string($0.name) } ?? hidden, "value": value ?? hidden,
        ]
        return shown.text
    }
}
