public import MartletRESP

/// A page of a scan, or an error.
public enum ScanAnswer: Sendable, Equatable {
    case page(PageScan.Page)
    case failed(Reply)

    public static let notHeld = failed(.topologyChanging)
    static let unreachable = failed(
        .error("NOQUORUM", .notDone, "no replica of these keys can be reached"))
    public static let unreadable = failed(
        .error("ERR too few replicas can read all of their keys; see their logs"))

    /// The reply of `SCAN`: the next cursor, 0 at the end, and the keys. A replica adds its
    /// disputed keys if it has any, which takes feature level 3.
    public var reply: Reply {
        switch self {
        case .failed(let reply): reply
        case .page(let page):
            .array(
                [.bulk("\(page.next?.rawValue ?? 0)"), .array(page.keys.map { .bulk($0) })]
                    + (page.disputed.isEmpty ? [] : [.array(page.disputed.map { .bulk($0) })]))
        }
    }

    /// Parses a peer's reply to `SCAN`; nil stands for no response.
    public init(_ reply: Reply?) {
        guard let reply else {
            self = .unreachable
            return
        }
        if reply.isError {
            self = .failed(reply)
            return
        }
        guard case .array(let parts) = reply, 2...3 ~= parts.count, case .bulk(let text) = parts[0],
            let cursor = UInt64(String(decoding: text, as: UTF8.self)),
            case .array(let items) = parts[1]
        else {
            self = .failed(.error("ERR a peer's response was malformed"))
            return
        }
        var page = PageScan.Page()
        page.next = cursor == 0 ? nil : ScanCursor(rawValue: cursor)
        for case .bulk(let key) in items { page.keys.append(key) }
        if parts.count == 3, case .array(let disputed) = parts[2] {
            for case .bulk(let key) in disputed { page.disputed.append(key) }
        }
        self = .page(page)
    }
}

extension Reply {
    package static let topologyChanging = Reply.error(
        "TRYAGAIN", .notDone, "the cluster's topology is changing")
}
