internal import MartletCommands
internal import MartletRESP

extension Evaluator {
    /// Keeps a snapshot for a large reply and returns its handle; nil if the reply is built whole.
    @inline(never)
    static func beginStreaming(
        _ request: Request, _ input: EvaluationInput, _ context: inout ShardContext
    ) -> Reply? {
        let owner: ReplySources.Owner
        switch request.origin {
        case .client(let number): owner = .init(number: number)
        case .peer(let link, let id): owner = .init(link: link, number: id)
        case .probe, .eviction, .recovery: return nil
        }
        guard
            let source = ReplySource(
                request.operation, input, partSize: context.settings.replyPartSize),
            let token = context.replySources.add(source, of: request.key, for: owner, context.now)
        else { return nil }
        return ReplyHandle(node: context.routing.node, shard: context.settings.shard, token: token)
            .encoded
    }
}
