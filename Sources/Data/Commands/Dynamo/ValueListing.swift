internal import MartletEssentials
internal import MartletObjects
internal import MartletRDB
internal import MartletRESP

/// `DDUMP`: one version of a value of any size, as an array that can be streamed.
/// `ValueListingReader` decodes it.
///
///     first item  type, expiry time or -1, a `DUMP` payload or null
///     list, set   each element
///     hash        each field: name, value, expiry time or -1
///     sorted set  each member: name, score
///     string      each 64 KiB: offset and bytes of its runs, in turn. Zeros lie between them
///     stream      each ID: the ID, an array of names and values for each entry that has it
///                 each pending entry: the group's index, ID, consumer, delivery time and count
///
/// The payload has a stream's metadata, groups and consumers. It has all of a document or of a
/// string that is not paged, and no items follow then.
enum ValueListing {
    static let spec = CommandSpec(
        "ddump", arity: 2, group: .martlet, since: "0.6.0", flags: [.readonly],
        categories: [.read, .keyspace, .slow],
        keys: [KeySpec(at: 1, [.readOnly, .access])],
        complexity: "O(N) where N is the size of the value",
        summary: "Get a value of any size with its expiry, from one snapshot",
        run: .key { _ in
            KeyOperation(.read, traits: .noAccess) { input throws(CommandFailure) in
                guard let elements = elements(of: input) else { return Outcome(.null) }
                try input.checkReply(elements: elements.count)
                try input.checkReply(bytes: input.contents?.size ?? 0)
                return Outcome(wholeReply(elements))
            }.streaming { elements(of: $0) }
        })

    private static let stringItemSize = 64 << 10

    private static func wholeReply(_ elements: ReplyElements) -> Reply {
        var (all, position) = ([Reply](), 0)
        repeat {
            let (reply, next) = elements.read(position, elements.count)
            if case .array(let items) = reply { all += items }
            position = next
        } while position != 0
        return .array(all)
    }

    private static func elements(of input: EvaluationInput) -> ReplyElements? {
        guard let contents = input.contents else { return nil }
        return ReplyElements(
            first: {
                let payload = start(of: contents).map { Reply.bulk(DumpPayload.encode($0)) }
                return .array([.bulk(input.typeName), time(input.expiryMs), payload ?? .null])
            }, then: items(of: contents))
    }

    private static func time(_ ms: UInt64?) -> Reply {
        .integer(ms.map(Int64.init(clamping:)) ?? -1)
    }

    /// What the payload has.
    private static func start(of contents: KeyView.Contents) -> Value? {
        switch contents {
        case .string, .document: return contents.value
        case .pagedString, .hash, .set, .sortedSet, .list: return nil
        case .stream(let stream):
            let groups = stream.groups().map {
                StreamValue.Group($0.state, consumers: $0.consumers())
            }
            return .stream(StreamValue(metadata: stream.metadata, groups: groups))
        }
    }

    private static func items(of contents: KeyView.Contents) -> ReplyElements {
        switch contents {
        case .string, .document: ReplyElements(0..<0, size: { _ in 0 }, reply: { _ in .array([]) })
        case .pagedString(let string): items(of: string)
        case .stream(let stream): items(of: stream)
        case .list(let list):
            ReplyElements(
                0..<list.count, size: { list.size(of: $0) },
                reply: { .array(list.elements(in: $0).map { .bulk($0) }) })
        case .set(let set):
            ReplyElements(
                count: set.count, scan: { set.scan(from: $0, count: $1) },
                reply: { .array($0.map { .bulk($0) }) })
        case .hash(let hash):
            ReplyElements(
                count: hash.count, scan: { hash.scan(from: $0, count: $1) },
                reply: { fields in
                    .array(
                        fields.map {
                            .array([.bulk($0.name), .bulk($0.value), time($0.deadlineMs)])
                        })
                })
        // The order of a scan is that of storage, in which an import is fastest.
        case .sortedSet(let set):
            ReplyElements(
                count: set.count, scan: { set.scan(from: $0, count: $1) },
                reply: { .array($0.map { .array([.bulk($0.member), .double($0.score)]) }) })
        }
    }

    private static func items(of string: PagedStringView) -> ReplyElements {
        let size = stringItemSize
        return ReplyElements(
            0..<(string.count + size - 1) / size, size: { $0.count * size },
            reply: { indices in
                .array(
                    indices.map { index in
                        var runs: [Reply] = []
                        string.scan(index * size..<(index + 1) * size) { offset, bytes in
                            runs += [.integer(Int64(offset)), .bulk(Array(bytes))]
                            return true
                        }
                        return .array(runs)
                    })
            })
    }

    private static func items(of stream: StreamView) -> ReplyElements {
        let groups = stream.groups()
        // Where the pending entries of each group start, and where the last one's end.
        let starts = groups.reduce(into: [stream.count]) {
            $0.append($0[$0.count - 1] + $1.pendingCount())
        }
        return ReplyElements(
            0..<starts[groups.count],
            size: { stream.extent(of: $0.clamped(to: 0..<stream.count)).bytes },
            reply: { positions in
                var items = items(of: stream.entries(in: positions.clamped(to: 0..<stream.count)))
                for (index, group) in groups.enumerated() {
                    let (start, own) = (
                        starts[index], positions.clamped(to: starts[index]..<starts[index + 1])
                    )
                    guard !own.isEmpty else { continue }
                    items += group.pending(at: own.lowerBound - start..<own.upperBound - start).map
                    {
                        .array([
                            .integer(Int64(index)), .bulk($0.id.bytes), .bulk($0.consumer),
                            time($0.deliveredMs), .integer(Int64(clamping: $0.deliveryCount)),
                        ])
                    }
                }
                return .array(items)
            })
    }

    private static func items(of entries: [StreamEntry]) -> [Reply] {
        var items: [[Reply]] = []
        for (index, entry) in entries.enumerated() {
            if index == 0 || entries[index - 1].id != entry.id {
                items.append([.bulk(entry.id.bytes)])
            }
            items[items.count - 1].append(.array(entry.fields.map { .bulk($0) }))
        }
        return items.map(Reply.array)
    }
}
