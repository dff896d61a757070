public import MartletCommands
public import MartletEssentials
public import MartletRESP

extension DataPlane {
    /// Returns what a worker must run to get the response; nil if the response is null.
    public mutating func serve(_ request: ReplySourceRequest, now: Now) -> (@Sendable () -> Reply)?
    {
        guard let source = context.replySources.serve(request, nowNs: now.monotonicNs),
            case .read(let cursor) = request.action
        else { return nil }
        return { source.part(at: cursor) }
    }
}
