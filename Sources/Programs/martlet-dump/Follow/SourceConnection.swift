internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP
internal import MartletTLS

/// A problem with a source that may pass. One that needs the operator is a `Failure`.
struct SourceOutage: Error, CustomStringConvertible {
    let description: String
    /// Whether the host has answered that nothing listens on the port.
    var isRefusal = false
}

/// A blocking connection to one Redis server. Confined to one thread at a time.
final class SourceConnection {
    private static let passingCodes = [
        "LOADING", "BUSY", "NOMASTERLINK", "MASTERDOWN", "CLUSTERDOWN", "TRYAGAIN", "MOVED", "ASK",
    ]

    private static let arrayHeaderSizeMax = 32
    private static let budgetAgeNsMax: UInt64 = 1_000_000_000
    /// How servers and proxies say that a command or its argument is not available.
    private static let lackPhrases = [
        "noperm", "unknown", "not allowed", "support", "disabled", "out of range", "invalid",
        "deprecated",
    ]

    let address: SocketAddress
    let socket: BlockingSocket
    /// For one reply, or for sending a pipeline.
    var timeoutMs: UInt64
    private var parser: ReplyParser
    private var database: UInt64 = 0
    private var measured: (budget: ReadBudget, ns: UInt64)?

    init(
        to address: SocketAddress, user: [UInt8]?, password: [UInt8]?, tls: TLSClient?,
        timeoutMs: UInt64
    ) throws {
        (self.address, self.timeoutMs) = (address, timeoutMs)
        var limits = ReplyLimits()
        limits.bulkSizeMax = 16 << 30
        parser = ReplyParser(limits: limits)
        do {
            let endNs = SystemClock.monotonicNs() + timeoutMs * 1_000_000
            socket = try BlockingSocket(to: address, tls: tls, untilNs: endNs)
        } catch {
            throw SourceOutage(
                description: "cannot connect to \(address): \(error)", isRefusal: error.isRefusal)
        }
        guard user != nil || password != nil else { return }
        try send([["AUTH"] + (user.map { [$0] } ?? []) + [password ?? []]])
        // The text could quote the password.
        guard case .error(let text) = try receiveAny() else { return }
        guard !text.hasPrefix("ERR max number") else { throw problem(text, of: "AUTH") }
        throw problem(text.hasPrefix("WRONGPASS") ? "WRONGPASS" : "NOAUTH", of: "AUTH")
    }

    private var endNs: UInt64 { SystemClock.monotonicNs() + timeoutMs * 1_000_000 }

    func send(_ commands: [[any StoredValue]]) throws {
        var bytes: [UInt8] = []
        for words in commands {
            bytes += "*\(words.count)\r\n".utf8
            for word in words.map(\.storedBytes) {
                bytes += "$\(word.count)\r\n".utf8
                bytes += word
                bytes += "\r\n".utf8
            }
        }
        do { try socket.send(bytes, untilNs: endNs) } catch { throw outage("\(error)") }
    }

    func receiveBytes() throws -> [UInt8] {
        let bytes: [UInt8]?
        do { bytes = try socket.receive(untilNs: endNs) } catch { throw outage("\(error)") }
        guard let bytes else { throw outage("the connection was closed") }
        return bytes
    }

    /// The next reply, also if it is an error.
    func receiveAny() throws -> Reply {
        while true {
            if let reply = try nextReply() { return reply }
            parser.append(try receiveBytes())
        }
    }

    /// If the next reply is an array, returns the number of its items, which can then be received
    /// one by one. Nothing may have arrived since the previous reply.
    func receiveArrayHeader() throws -> Int? {
        var bytes: [UInt8] = []
        while !bytes.contains(UInt8(ascii: "\n")), bytes.count < Self.arrayHeaderSizeMax {
            bytes += try receiveBytes()
        }
        let line = bytes.prefix(Self.arrayHeaderSizeMax).prefix { $0 != UInt8(ascii: "\r") }
        let isArray = line.first == UInt8(ascii: "*")
        let count = isArray ? UInt32(String(decoding: line.dropFirst(), as: UTF8.self)) : nil
        parser.append(count == nil ? bytes : Array(bytes.dropFirst(line.count + 2)))
        return count.map(Int.init)
    }

    /// Nil if no whole reply has arrived in that time.
    func receiveAny(withinMs ms: Int32) throws -> Reply? {
        if let reply = try nextReply() { return reply }
        if socket.isReadable(withinMs: ms) { parser.append(try receiveBytes()) }
        return try nextReply()
    }

    private func nextReply() throws -> Reply? {
        switch parser.next() {
        case .reply(let reply): return reply
        case .needMore: return nil
        case .failed: throw Failure.failed("\(address) sent an invalid RESP reply")
        }
    }

    /// - Parameter command: what it replies to, for an error's text.
    func receive(_ command: String) throws -> Reply {
        let reply = try receiveAny()
        if case .error(let text) = reply { throw problem(text, of: command) }
        return reply
    }

    @discardableResult
    func call(_ name: String, _ arguments: any StoredValue...) throws -> Reply {
        try send([[name] + arguments])
        return try receive(name)
    }

    /// Nil if the server lacks the command, or denies it.
    func callIfAllowed(_ words: any StoredValue...) throws -> Reply? {
        try send([words])
        return try receiveIfAllowed()
    }

    /// The same where nil means that keys are not looked for. So an error that does not clearly say
    /// that, such as throttling, is thrown.
    func callUnlessLacking(_ name: String, _ arguments: any StoredValue...) throws -> Reply? {
        try send([[name] + arguments])
        let reply = try receiveAny()
        guard case .error(let text) = reply else { return reply }
        guard Self.lackPhrases.contains(where: { text.lowercased().contains($0) }) else {
            throw problem(text, of: name)
        }
        return nil
    }

    func receiveIfAllowed() throws -> Reply? {
        let reply = try receiveAny()
        guard case .error(let text) = reply else { return reply }
        if let outage = problem(text, of: "") as? SourceOutage { throw outage }
        return nil
    }

    func outage(_ reason: String) -> SourceOutage {
        SourceOutage(description: "\(address): \(reason)".printable)
    }

    /// The error to throw for an error reply.
    func problem(_ text: String, of command: String) -> any Error {
        let code = String(text.prefix { $0 != " " })
        if Self.passingCodes.contains(code) || text.hasPrefix("ERR max number")
            || text.contains("BGSAVE")
        {
            return outage(text)
        }
        guard code != "NOAUTH", code != "WRONGPASS" else {
            return Failure.failed(
                "the source \(address) did not accept the user and password (\(code)): give the "
                    + "password in the URL, or in MARTLET_SOURCE_PASSWORD")
        }
        return Failure.failed("the source \(address) refused \(command): \(text)".printable)
    }

    func select(_ database: UInt64) throws {
        guard database != self.database else { return }
        try call("SELECT", String(database))
        self.database = database
    }

    /// Returns whether the server has the database, and allows its use.
    func selectIfAllowed(_ database: UInt64) throws -> Bool {
        guard try database == self.database || callUnlessLacking("SELECT", String(database)) != nil
        else { return false }
        self.database = database
        return true
    }

    /// Any field may be missing. A server that does not know the section is asked for all it has.
    func info(_ section: String = "default") throws -> SourceInfo {
        let info = SourceInfo(try callIfAllowed("INFO", section) ?? .null)
        return info.isEmpty ? SourceInfo(try call("INFO")) : info
    }

    /// Whether the server with this `INFO` is a member of a Redis Cluster.
    func isCluster(_ info: SourceInfo) throws -> Bool {
        guard info["cluster_enabled"] == nil else { return info.isCluster }
        return SourceInfo(try callIfAllowed("CLUSTER", "INFO") ?? .null)["cluster_state"] != nil
    }

    /// How much may be asked of the server at once, by the memory that it has left.
    func budget() throws -> ReadBudget {
        let nowNs = SystemClock.monotonicNs()
        if let measured, nowNs < measured.ns + Self.budgetAgeNsMax { return measured.budget }
        let budget = ReadBudget(freeBytes: try info("memory").freeBytes)
        measured = (budget, nowNs)
        return budget
    }

    /// Sends one command with a short reply for each key, in pipelines within the budget.
    func ask(
        about keys: [[UInt8]], _ command: ([UInt8]) -> [any StoredValue],
        receive: () throws -> Reply?
    ) throws -> [Reply?] {
        try budget().groups(of: keys, size: \.count).flatMap { group in
            try send(group.map(command))
            return try group.map { _ in try receive() }
        }
    }
}

extension Reply {
    var bulkBytes: [UInt8]? { if case .bulk(let bytes) = self { bytes } else { nil } }

    var bulkText: String? { bulkBytes.map { String(decoding: $0, as: UTF8.self) } }

    var integerValue: Int? { if case .integer(let value) = self { Int(value) } else { nil } }

    var elements: [Reply] { if case .array(let items) = self { items } else { [] } }
}
