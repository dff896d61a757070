internal import MartletCommands
internal import MartletRESP

/// The subcommands of `CLIENT` for client-side caching.
struct TrackingCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .clientTracking: { $0.setTracking($1) },
        .clientCaching: { $0.markNextCommand($1[2]) },
        .clientGetRedirect: { group, _ in group.answer(.integer(group.session.redirectID)) },
        .clientTrackingInfo: { group, _ in group.describe() },
    ]

    private func setTracking(_ arguments: [[UInt8]]) {
        let options: TrackingOptions
        do throws(CommandFailure) {
            let given = try TrackingOptions(arguments: arguments)
            guard given.isOn else {
                session.endTracking()
                return answer(.ok)
            }
            options = try given.following(session.tracking?.options)
        } catch {
            return answer(.error(error.text))
        }
        let (number, own) = (reserveReply(), info.id)
        guard let id = options.redirect else { return begin(options, nil, answering: number) }
        ClientRequest(action: .attach, id: id).send(from: desk) { [desk] reply in
            guard let session = desk.sessions.session(of: RequestNumber(rawValue: number)),
                session.info.id == own, !session.state.isGone
            else { return }
            guard case .array(let place) = reply, case .integer(let loop) = place.first,
                case .integer(let index) = place.last
            else {
                let text = "ERR The client ID you want redirect to does not exist"
                return desk.sessions.complete(number, reply.isError ? reply : .error(text))
            }
            let target = SessionTracking.Target(id: id, loop: Int(loop), index: Int(index))
            Self(session: session).begin(options, target, answering: number)
        }
    }

    private func begin(
        _ options: TrackingOptions, _ target: SessionTracking.Target?, answering number: UInt64
    ) {
        session.beginTracking(options, target: target)
        session.trackReadsOfBlock()
        desk.announcer.announce(answering: number)
    }

    private func markNextCommand(_ word: [UInt8]) {
        guard let tracking = session.tracking else {
            return answer(
                .error(
                    "ERR CLIENT CACHING can be called only when the client is in tracking mode "
                        + "with OPTIN or OPTOUT mode enabled"))
        }
        let condition = "is only valid when tracking is enabled in"
        switch Keyword(word) {
        case "yes" where !tracking.options.isOptIn:
            answer(.error("ERR CLIENT CACHING YES \(condition) OPTIN mode."))
        case "no" where !tracking.options.isOptOut:
            answer(.error("ERR CLIENT CACHING NO \(condition) OPTOUT mode."))
        case "yes", "no":
            if session.transaction.execution == nil {
                tracking.isNextMarked = true
            } else {
                tracking.isMarked = true
                session.trackReadsOfBlock()
            }
            answer(.ok)
        default: answer(.error("ERR syntax error"))
        }
    }

    private func describe() {
        var flags = ["off"]
        if let tracking = session.tracking {
            let (options, isMarked) = (tracking.options, tracking.isNextMarked)
            let all = [
                ("on", true), ("bcast", options.isBroadcast), ("optin", options.isOptIn),
                ("caching-yes", options.isOptIn && isMarked), ("optout", options.isOptOut),
                ("caching-no", options.isOptOut && isMarked), ("noloop", options.skipsOwnWrites),
                ("broken_redirect", tracking.isTargetGone),
            ]
            flags = all.filter(\.1).map(\.0)
        }
        let prefixes = session.tracking?.options.prefixes ?? []
        answer(
            .map([
                .bulk("flags"), .set(flags.map { .bulk($0) }),
                .bulk("redirect"), .integer(session.redirectID),
                .bulk("prefixes"), .array(prefixes.map { .bulk($0) }),
            ]))
    }
}

extension ClientSession {
    /// As Redis shows it: -1 without tracking, and 0 without a redirection.
    var redirectID: Int64 { tracking.map { $0.target?.id ?? 0 } ?? -1 }
}
