internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// One run of a job's Lua functions: over the rows of a page, or over the values of pages.
///
/// The script fetches each key with a call, so this knows which key the map function may read, and
/// how long it has taken. Values travel as MessagePack.
final class LuaRun {
    /// Of a page's value, and of the result.
    static let valueBytesMax = 1 << 20
    /// For one key, or one reduction at the coordinator.
    private static let limitNs: UInt64 = 5_000_000_000
    /// Calls and time slices in one pass of the loop.
    private static let callsPerTurn = 128
    private static let nextCommand = "martlet.next"

    private let spec: JobSpec
    private let service: PageService
    private var host: any JobHost { service.host }
    private var rows: [JobPage.Row] = []
    /// The number of rows that the script has fetched.
    private var fetched = 0
    private let startNs: UInt64
    private var keyStartNs: UInt64

    init(_ spec: JobSpec, _ service: PageService) {
        (self.spec, self.service) = (spec, service)
        (startNs, keyStartNs) = (service.host.now.monotonicNs, service.host.now.monotonicNs)
    }

    /// `done` gets the value or an error, and the position of the first row that was left out.
    func map(_ rows: [JobPage.Row], done: @escaping (Reply, Position?) -> Void) {
        self.rows = rows
        start([]) { [self] in done($0, rows.dropFirst(fetched).first?.key.position) }
    }

    /// `done` gets an error, or the value: as JSON if it is the result.
    func reduce(_ values: [[UInt8]], isResult: Bool, done: @escaping (Reply) -> Void) {
        start([Array((isResult ? "json" : "pack").utf8)] + values, done: done)
    }

    private var source: [UInt8] {
        guard case .mapReduce(let map, let reduce) = spec.kind else { fatalError("it has no Lua") }
        let driver = """

            )
            if type(map) ~= 'function' or type(reduce) ~= 'function' then
              return redis.error_reply('ERR map and reduce must each be a Lua function expression')
            end
            local total
            local function add(value)
              if not value then return end
              if total == nil then total = value else total = reduce(total, value) end
              if not total then error('the reduce function has returned no value') end
            end
            local format = ARGV[1]
            for i = 2, #ARGV do add((cmsgpack.unpack(ARGV[i]))) end
            while not format do
              local key = redis.call('\(Self.nextCommand)')
              if not key then break end
              add((map(key)))
            end
            -- cmsgpack drops deep tables, and cjson takes any numeric keys for an array's.
            local function portable(value, depth)
              if type(value) ~= 'table' then return value end
              if depth > 12 then error('a value has more than 12 levels of tables', 0) end
              local copy, count, isList = {}, 0, true
              for _ in pairs(value) do count = count + 1 end
              for i = 1, count do isList = isList and value[i] ~= nil end
              for name, item in pairs(value) do
                if format == 'json' and not isList then name = tostring(name) end
                copy[name] = portable(item, depth + 1)
              end
              return copy
            end
            if total == nil then return format == 'json' and 'null' or '' end
            return (format == 'json' and cjson.encode or cmsgpack.pack)(portable(total, 1))
            """
        return Array("local map, reduce = (".utf8) + map + Array("\n), (".utf8) + reduce
            + Array(driver.utf8)
    }

    private func start(_ arguments: [[UInt8]], done: @escaping (Reply) -> Void) {
        do throws(CommandFailure) {
            let script = try host.startScript(
                source, arguments: arguments, replyBytesMax: Self.valueBytesMax)
            resume(script, with: nil, done: done)
        } catch {
            done(.error(error.text))
        }
    }

    private func resume(
        _ script: any JobScript, with reply: Reply?, done: @escaping (Reply) -> Void
    ) {
        guard host.now.monotonicNs < keyStartNs + Self.limitNs else {
            let seconds = Self.limitNs / 1_000_000_000
            return done(.error("ERR the map or reduce function has run for more than \(seconds) s"))
        }
        var reply = reply
        turn: for _ in 0..<Self.callsPerTurn {
            switch script.resume(with: reply.take()) {
            case .yielded: break turn
            case .ended(let result): return done(Self.checked(result))
            case .call(let words):
                switch call(words) {
                case .reply(let local): reply = local
                case .quorum(let operation, let key):
                    let wanted = host.rules.resolve(service.settings.consistency, for: key.bytes)
                    return host.run(operation, on: key, wanted) { [self] reply in
                        guard !reply.isTransient else { return done(reply) }
                        host.after(ms: 0) { [self] in resume(script, with: reply, done: done) }
                    }
                }
            }
        }
        host.after(ms: 0) { [self, reply] in resume(script, with: reply, done: done) }
    }

    /// A script's own error must not pass for one of the cluster, which would be retried.
    private static func checked(_ result: Reply) -> Reply {
        if case .bulk = result { return result }
        guard case .error(let text) = result else { return .error("ERR the script has no result") }
        return result.isTransient ? .error(CommandFailure("ERR " + text).text) : result
    }

    // MARK: Calls

    private enum Call {
        case reply(Reply)
        case quorum(Operation, ObjectKey)
    }

    private func call(_ words: [[UInt8]]) -> Call {
        if words.count == 1, words[0].elementsEqual(Self.nextCommand.utf8) {
            return .reply(fetch())
        }
        guard fetched > 0, !words.isEmpty else {
            return .reply(.error("ERR only the map function may call commands"))
        }
        let (row, arguments) = (rows[fetched - 1], ArgumentList(words))
        var limits = RequestLimits()
        limits.argumentSizeMax = host.valueSizeMax + KeyRequest.keySizeMax
        if let refusal = limits.refusal(of: words) { return .reply(refusal) }
        let invocation = Invocation.interpret(ofScript: arguments)
        if case .failure(let error) = invocation { return .reply(error) }
        guard case .key(let request) = invocation, request.key == row.key.bytes,
            request.database == nil, request.operation.kind == .read,
            let command = CommandUse(in: arguments)?.spec, command.flags.contains(.readonly)
        else {
            return .reply(
                .error("ERR only single-key reads of the map function's key are allowed"))
        }
        guard spec.user.mayRun(command.name) else {
            return .reply(.error("NOPERM this user may not run the '\(command.name)' command"))
        }
        guard let object = row.object, request.operation.engineOperation == nil else {
            return .quorum(request.operation, row.key)
        }
        // The key must not expire between its selection and its reads.
        let nowMs = min(host.now.wallMs, (row.facts.expiryMs ?? .max) - 1)
        let input = EvaluationInput(
            object, nowMs: nowMs, valueSizeMax: host.valueSizeMax,
            collectionSizeMax: Object.payloadSizeMax, randomSeed: startNs &+ UInt64(fetched))
        return .reply(request.operation.evaluate(input).reply)
    }

    private func fetch() -> Reply {
        keyStartNs = host.now.monotonicNs
        guard fetched < rows.count else { return .null }
        if fetched > 0, keyStartNs >= startNs + PageRun.workNs,
            rows[fetched - 1].key.position < rows[fetched].key.position
        {
            return .null
        }
        fetched += 1
        return .bulk(rows[fetched - 1].key.bytes)
    }
}
