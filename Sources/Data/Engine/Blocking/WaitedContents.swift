internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// What a home's replica knows of a key that has waiters.
enum WaitedContents {
    /// It is not cached.
    case unknown
    case absent
    case list(count: Int)
    case sortedSet(count: Int)
    case stream(StreamView)
    case otherType

    init(of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard context.routing.holds(key), let handle = store.peek(key) else {
            self = .unknown
            return
        }
        let nowMs = context.now.wallMs
        self = store.withObject(handle) { object in
            switch object.view(nowMs: nowMs)?.contents {
            case nil: .absent
            case .list(let list): .list(count: list.count)
            case .sortedSet(let set): .sortedSet(count: set.count)
            case .stream(let stream): .stream(stream)
            case .string, .pagedString, .hash, .set, .document: .otherType
            }
        }
    }

    var isUnknown: Bool { if case .unknown = self { true } else { false } }

    /// How many waiters with this want would get a reply; nil if only an attempt can tell. That is
    /// all of them if reading takes nothing away, or if their consumer group is gone.
    func count(for want: WaitMessage.Want) -> Int? {
        if isUnknown { return nil }
        let stream: StreamView? = if case .stream(let stream) = self { stream } else { nil }
        switch want {
        case .list: if case .list(let count) = self { return count }
        case .sortedSet: if case .sortedSet(let count) = self { return count }
        case .entry(let ms, let sequence):
            return stream?.lastEntryID ?? .zero > StreamID(ms: ms, sequence: sequence) ? .max : 0
        case .group(let name):
            guard let stream, let group = stream.group(named: name) else { return .max }
            return stream.indices(after: group.state.lastDeliveredID).count
        }
        return if case .absent = self { 0 } else { nil }
    }
}

extension WaitMessage.Want {
    /// A stream reader has made its first attempt before it joins.
    var isForStream: Bool { self != .list && self != .sortedSet }
}
