internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletQuery
internal import MartletRESP

/// Runs `FT.AGGREGATE` and `FT.CURSOR`.
///
/// A cursor stays on the node that has made it, whose number is the upper half of its ID. Other
/// nodes forward to that, from feature level 6 on: "martlet.cursor", the index's ID, the cursor's,
/// the version of RESP, and the number of rows. That is 0 for the usual number, and negative to
/// delete the cursor.
struct AggregateRuns {
    static let command = Array("martlet.cursor".utf8)

    let service: SearchService
    private var host: any QueryHost { service.replica.host }
    private var cursors: Locked<Cursors> { service.replica.indexes.cursors }
    private var nowMs: UInt64 { host.now.monotonicNs / 1_000_000 }

    func begin(_ call: QueryCall, on index: LocalIndex, done: @escaping (Reply) -> Void)
        throws(CommandFailure)
    {
        try service.requireLevel(for: "FT.AGGREGATE")
        let request: AggregateRequest
        do { request = try AggregateRequest(call.arguments.dropFirst(2), index.schema) } catch {
            throw CommandFailure(error)
        }
        let page = AggregatePage(
            aggregation: Aggregation(request, sizeMax: call.replySizeMax),
            count: request.cursor?.count)
        let progress = service.progress(
            request.searchArguments[...], of: request.search, on: index, ranks: 0..<Int.max, call,
            page)
        let id = Int64(host.number.rawValue) << 32 | Int64(call.token >> 32)
        read(progress, as: id, in: call.version, hold: call.hold, done: done)
    }

    func useCursor(_ call: QueryCall, done: @escaping (Reply) -> Void) throws(CommandFailure) {
        let words = call.arguments
        guard let id = Int64(decimal: words[2]) else { throw CommandFailure("ERR Bad cursor ID") }
        var count: Int64 = Keyword(words[0]) == "del" ? -1 : 0
        if words.count > 3 {
            guard words.count == 5, Keyword(words[3]) == "count" else {
                throw CommandFailure("ERR syntax error")
            }
            guard let given = Int64(decimal: words[4]), given >= 0 else {
                throw CommandFailure("ERR Bad value for COUNT")
            }
            count = given
        }
        let numbers = [Int64(call.index.id), id, Int64(call.version.rawValue), count]
        let request = [Self.command] + numbers.map { [UInt8](decimal: $0) }
        let node = NodeNumber(rawValue: UInt16(clamping: id >> 32))
        guard node != host.number, host.canReach(node) else { return serve(request, done: done) }
        try service.requireLevel(for: "FT.CURSOR")
        host.askLater(node, request, timeoutMs: UInt64(ConsistencyOverride.timeoutMsMax)) {
            // Another read could miss the rows of this one.
            done(
                $0 ?? .error("ERR the cursor's node \(node) has not answered: run the query again"))
        }
    }

    func serve(_ words: [[UInt8]], done: @escaping (Reply) -> Void) {
        let numbers = words.dropFirst().compactMap { Int64(decimal: $0) }
        guard numbers.count == 4, case let (id, count) = (numbers[1], Int(numbers[3])),
            let version = RESPVersion(rawValue: UInt8(clamping: numbers[2])),
            case let nowMs = nowMs,
            let cursor = cursors.update({
                $0.take(id, ofIndex: UInt32(clamping: numbers[0]), nowMs: nowMs)
            })
        else {
            return done(
                .error(numbers.last == -1 ? "ERR Cursor does not exist" : "ERR Cursor not found"))
        }
        guard count >= 0 else { return done(.ok) }
        cursor.update { $0.consumer.count = count > 0 ? count : $0.consumer.count }
        read(cursor, as: id, in: version, hold: { _ in true }, done: done)
    }

    /// A cursor ends with any failure.
    private func read(
        _ cursor: Cursors.Cursor, as id: Int64, in version: RESPVersion,
        hold: @escaping (Int) -> Bool,
        done: @escaping (Reply) -> Void
    ) {
        func reply() {
            host.compute {
                cursor.update { progress in
                    Result { () throws(QueryError) in try progress.takeReply(in: version) }
                }
            } done: { result in
                switch result {
                case nil:
                    done(.error(CommandFailure.overloaded("too many queries are queued").text))
                case .failure(let error): done(.error(CommandFailure(error).text))
                case .success((let rows, nil)): done(rows)
                case .success((let rows, false?)): done(.array([rows, .integer(0)]))
                case .success((let rows, true?)):
                    let isStored = cursors.update { [nowMs] in
                        $0.store(cursor, as: id, nowMs: nowMs)
                    }
                    done(
                        isStored
                            ? .array([rows, .integer(id)])
                            : .error(CommandFailure.overloaded("too many cursors are open").text))
                }
            }
        }
        if cursor.update({ $0.consumer.isFull }) { return reply() }
        service.advance(cursor, hold: hold) { failure in
            if let failure { done(.error(failure.text)) } else { reply() }
        }
    }
}

extension QueryProgress<AggregatePage> {
    /// - Returns: also whether the cursor stays, as it does after a full page; nil without one.
    fileprivate mutating func takeReply(in version: RESPVersion) throws(QueryError) -> (
        Reply, Bool?
    ) {
        if isAtEnd || consumer.aggregation.isSatisfied, !exchange(&consumer.isFinished, with: true)
        {
            try consumer.aggregation.finish()
        }
        let staysOpen = consumer.count == nil ? nil : consumer.isFull || !consumer.isFinished
        return (
            consumer.aggregation.takeReply(count: consumer.count ?? .max, in: version), staysOpen
        )
    }
}
