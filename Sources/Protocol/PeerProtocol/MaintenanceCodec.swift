// Maps the messages of the background jobs to the wire, where one message has several meanings.
// Released nodes depend on every line of this. A response's initialiser returns nil for a refusal,
// and for a message that does not answer such a request.

extension MaintenanceRequest {
    /// A `watermark` request from a purge asks for the latest timestamp if it has this value. An
    /// earlier release takes it for a watermark, has no later one, and so reports nothing.
    private static let probe = UInt64.max

    /// - Parameter isFromPurge: whether the request's ID is one of tombstone GC.
    public init(_ request: TreeRequest, isFromPurge: Bool) {
        self =
            switch request {
            case .roots(_, let roots): .antiEntropy(.roots(roots))
            case .sums(_, let scale, let span, let nodes):
                .antiEntropy(.sums(scale: scale, span: span, nodes))
            case .counts(_, let scale, let span, let nodes):
                .antiEntropy(.counts(scale: scale, span: span, nodes))
            case .keys(_, let from, let to, let comparison, let scale, let digests):
                .antiEntropy(
                    .keys(
                        KeyRangeDigests(
                            from: from, to: to, comparison, scale: scale, digests: digests)))
            case .watermark(_, let ms) where isFromPurge:
                .purge(ms == Self.probe ? .latestTimestamp : .passWatermark(ms: ms))
            case .watermark(_, let ms): .watermark(ownMs: ms)
            case .hints: .purge(.hints)
            case .tombstones(_, let tombstones): .purge(.confirm(tombstones))
            case .purge(_, let ms, let tombstones): .purge(.delete(tombstones, watermarkMs: ms))
            case .records(_, let from): .stream(from: from)
            }
    }

    /// - Parameter position: any position in the partition.
    public func message(id: UInt64, position: UInt64) -> PeerMessage {
        let request: TreeRequest =
            switch self {
            case .antiEntropy(.roots(let roots)): .roots(position: position, roots)
            case .antiEntropy(.sums(let scale, let span, let nodes)):
                .sums(position: position, scale: scale, span: span, nodes)
            case .antiEntropy(.counts(let scale, let span, let nodes)):
                .counts(position: position, scale: scale, span: span, nodes)
            case .antiEntropy(.keys(let keys)):
                .keys(
                    position: position, from: keys.from, to: keys.to, keys.comparison,
                    scale: keys.scale, digests: keys.digests)
            case .purge(.latestTimestamp): .watermark(position: position, ms: Self.probe)
            case .purge(.passWatermark(let ms)), .watermark(let ms):
                .watermark(position: position, ms: ms)
            case .purge(.hints): .hints(position: position)
            case .purge(.confirm(let tombstones)): .tombstones(position: position, tombstones)
            case .purge(.delete(let tombstones, let ms)):
                .purge(position: position, watermarkMs: ms, tombstones)
            case .stream(let from): .records(position: position, from: from)
            }
        return .tree(id: id, request)
    }
}

extension AntiEntropyResponse {
    public init?(_ message: PeerMessage) {
        guard case .treeTold(_, let response) = message else { return nil }
        switch response {
        case .differing(let indices): self = .differing(indices)
        case .wanted(let indices, let until):
            self = .wanted(indices, until: until.isEmpty ? nil : until)
        case .sums(let sums): self = .sums(sums)
        case .timestamp, .records: return nil
        }
    }

    public func message(id: UInt64) -> PeerMessage {
        switch self {
        case .differing(let indices): .treeTold(id: id, .differing(indices))
        case .sums(let sums): .treeTold(id: id, .sums(sums))
        case .wanted(let indices, let until):
            .treeTold(id: id, .wanted(indices, until: until ?? []))
        }
    }
}

extension PurgeResponse {
    public init?(_ message: PeerMessage, to request: PurgeRequest) {
        guard case .treeTold(_, let response) = message else { return nil }
        switch (request, response) {
        case (.latestTimestamp, .timestamp(let ms)): self = .latestTimestamp(ms: ms)
        case (.latestTimestamp, _): self = .latestTimestamp(ms: nil)
        case (.passWatermark, _): self = .watermarkPassed
        case (.hints, _): self = .hints(areKept: response != .differing([]))
        case (.confirm, .differing(let indices)), (.delete, .differing(let indices)):
            self = .rejected(indices)
        case (.confirm, _), (.delete, _): return nil
        }
    }

    public func message(id: UInt64) -> PeerMessage {
        switch self {
        case .latestTimestamp(let ms?): .treeTold(id: id, .timestamp(ms: ms))
        case .latestTimestamp(nil), .watermarkPassed: .treeTold(id: id, .differing([]))
        case .hints(let areKept): .treeTold(id: id, .differing(areKept ? [0] : []))
        case .rejected(let indices): .treeTold(id: id, .differing(indices))
        }
    }
}

extension WatermarkResponse {
    public init?(_ message: PeerMessage) {
        guard case .treeTold(_, let response) = message else { return nil }
        self = if case .timestamp(let ms) = response { .later(ms: ms) } else { .notLater }
    }

    public func message(id: UInt64) -> PeerMessage {
        switch self {
        case .later(let ms): .treeTold(id: id, .timestamp(ms: ms))
        case .notLater: .treeTold(id: id, .differing([]))
        }
    }
}

extension StreamResponse {
    public init?(_ message: PeerMessage) {
        guard case .treeTold(_, .records(let records, let next, let scale)) = message else {
            return nil
        }
        self.init(records, next: next.isEmpty ? nil : next, scale: scale)
    }

    public func message(id: UInt64) -> PeerMessage {
        .treeTold(id: id, .records(records, next: next ?? [], scale: scale))
    }
}

extension FetchRequest {
    /// A `check` with the fingerprint 0, which one context in 2^64 has.
    public func message(id: UInt64) -> PeerMessage {
        .check(id: id, key: key, fingerprint: 0, patienceMs: timeoutMs)
    }
}

extension FetchResponse {
    public init?(_ message: PeerMessage) {
        guard case .differs(_, let record) = message else { return nil }
        self = record.isEmpty ? .absent : .record(record)
    }
}

extension PeerMessage {
    /// The reason, if this is a refusal.
    public var refusal: Refusal? {
        if case .refused(_, let refusal) = self { refusal } else { nil }
    }
}
