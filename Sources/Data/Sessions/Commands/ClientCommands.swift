internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// CLIENT: what a client says about itself and asks about others, those of all loops.
struct ClientCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .clientID: { group, _ in group.answer(.integer(group.info.id)) },
        .clientSetName: { $0.setName($1[2]) },
        .clientGetName: { group, _ in
            group.answer(group.info.name.isEmpty ? .null : .bulk(group.info.name))
        },
        .clientSetInfo: { $0.setInfo($1[2], $1[3]) },
        .clientInfo: { group, _ in
            group.answer(.verbatim(Array((group.session.listLine + "\n").utf8)))
        },
        .clientList: { $0.listClients($1) },
        .clientKill: { $0.killClients($1) },
        .clientNoEvict: { $0.setFlag($1[2]) { $0.info.isExemptFromEviction = $1 } },
        .clientNoTouch: { $0.setFlag($1[2]) { $0.consistency.leavesUseUnchanged = $1 } },
        .clientUnblock: { $0.unblock($1) },
    ]

    private func setName(_ name: [UInt8]) {
        if let refusal = ClientName.refusal(of: name) { return answer(.error(refusal)) }
        info.name = String(decoding: name, as: UTF8.self)
        answer(.ok)
    }

    private func setInfo(_ attribute: [UInt8], _ value: [UInt8]) {
        let name = Keyword(attribute)
        guard name == "lib-name" || name == "lib-ver" else {
            let shown = String(decoding: attribute, as: UTF8.self)
            return answer(.error("ERR Unrecognized option '\(shown)'"))
        }
        let shown = name == "lib-name" ? "lib-name" : "lib-ver"
        if let refusal = ClientName.refusal(of: value, shown) { return answer(.error(refusal)) }
        let text = String(decoding: value, as: UTF8.self)
        if name == "lib-name" { info.libraryName = text } else { info.libraryVersion = text }
        answer(.ok)
    }

    private func setFlag(_ text: [UInt8], _ set: (ClientSession, Bool) -> Void) {
        switch Keyword(text) {
        case "on": set(session, true)
        case "off": set(session, false)
        default: return answer(.error("ERR syntax error"))
        }
        answer(.ok)
    }

    // MARK: LIST

    func listClients(_ arguments: [[UInt8]]) {
        let filter: ClientFilter
        do throws(CommandFailure) {
            filter = try ClientFilter(listArguments: arguments)
        } catch {
            return answer(.error(error.text))
        }
        let listing = ClientListing(
            filter, number: reserveReply(), bytesMax: desk.configuration.clientOutputBytesMax,
            desk.shared.locks)
        desk.sessions.listings.add(listing, desk)
    }

    // MARK: KILL

    func killClients(_ arguments: [[UInt8]]) {
        let filter: ClientFilter
        do throws(CommandFailure) {
            filter = try ClientFilter(killArguments: arguments, own: info.id, users: desk.users)
        } catch {
            return answer(.error(error.text))
        }
        if let id = filter.ids.first, desk.otherNode(ofClient: id) != nil {
            return answer(ClientRequest(action: .kill, id: id, arguments: arguments))
        }
        // The client that asks must still get its answer.
        let own = info.id
        if filter.matches(session) { session.closeAfterReply() }
        guard !filter.isByUser else { return killOnAllNodes(arguments) }
        let isOld = arguments.count == 3
        answerGathered({ $0.sessions.close(filter, except: own) }) { _, counts in
            Self.killed(counts.reduce(0, +), isOld: isOld)
        }
    }

    /// Users belong to the cluster, so whoever shuts one out means all of its connections.
    private func killOnAllNodes(_ arguments: [[UInt8]]) {
        let number = reserveReply()
        let request = ClientRequest(action: .killMatching, id: info.id, arguments: arguments)
        desk.askEveryMember(request.words) { [desk] counts, failure in
            let error = failure.map {
                Reply.error("ERR", .partlyDone, "the user may still be connected to \($0)")
            }
            let total = counts.reduce(Int64(0)) { sum, reply in
                if case .integer(let count) = reply { sum + count } else { sum }
            }
            desk.sessions.complete(number, error ?? .integer(total))
        }
    }

    private static func killed(_ count: Int, isOld: Bool) -> Reply {
        guard isOld else { return .integer(Int64(count)) }
        return count > 0 ? .ok : .error("ERR No such client")
    }

    // MARK: UNBLOCK

    private func unblock(_ arguments: [[UInt8]]) {
        guard arguments.count <= 4 else { return answer(.error("ERR syntax error")) }
        var error: [[UInt8]] = []
        switch arguments.count == 4 ? Keyword(arguments[3]) : "timeout" {
        case "timeout": break
        case "error": error = [Array("UNBLOCKED client unblocked via CLIENT UNBLOCK".utf8)]
        default: return answer(.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"))
        }
        guard let id = Int64(decimal: arguments[2]) else {
            return answer(.error("ERR value is not an integer or out of range"))
        }
        answer(ClientRequest(action: .unblock, id: id, arguments: error))
    }

    private func answer(_ request: ClientRequest) {
        let number = reserveReply()
        request.send(from: desk) { [desk] in desk.sessions.complete(number, $0) }
    }
}

extension SessionTable {
    /// Closes the clients that `filter` matches and returns how many; `own` is left to itself.
    func close(_ filter: ClientFilter, except own: Int64) -> Int {
        let matching = all.filter { filter.matches($0) }
        for session in matching where session.info.id != own { session.close() }
        return matching.count
    }
}

extension ClientInfo {
    /// The command that came last, as CLIENT LIST writes it.
    var commandName: String { lastCommand?.description ?? "NULL" }
}
