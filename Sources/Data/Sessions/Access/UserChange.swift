internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// One `ACL SETUSER` on its way through the topology log.
///
/// Rules are relative to the user's current definition, which another node may be changing too. So
/// the result is proposed as a compare-and-set, and computed again if another change came first.
struct UserChange: Sendable {
    /// Every lost race means that another change of the same user was made.
    static let durationNsMax: UInt64 = 15_000_000_000

    let name: [UInt8]
    let rules: [[UInt8]]
    /// The request to answer.
    let number: UInt64
    let deadlineNs: UInt64

    func propose(on desk: ClientDesk) {
        let update: UserUpdate
        do throws(CommandFailure) {
            update = try desk.users.update(name, rules: rules, digest: desk.node.passwordDigest)
        } catch {
            return desk.sessions.complete(number, .error(error.text))
        }
        guard !leavesPeersOpen(update, on: desk) else {
            return desk.sessions.complete(number, .error(Self.needsSecret))
        }
        desk.change(.setUser(update), answering: number) { desk in
            if desk.users.records[name]?.definition == update.definition {
                desk.sessions.complete(number, .ok)
            } else if desk.loop.now.monotonicNs < deadlineNs {
                propose(on: desk)
            } else {
                desk.sessions.complete(
                    number, .error("ERR too many concurrent changes of this user: try again"))
            }
        }
    }

    private static let needsSecret =
        "ERR anyone could bypass these rules through the peer port: first give every node the same "
        + "'cluster-secret'"

    /// A node that is alone refuses peers from then on, which a member of a larger cluster cannot.
    private func leavesPeersOpen(_ update: UserUpdate, on desk: ClientDesk) -> Bool {
        guard name == User.defaultName, desk.configuration.lacksClusterSecret,
            desk.host.topology.activeMembers.count > 1
        else { return false }
        var records = desk.users.records
        records.apply(update)
        return !records.admitsAnyone
    }
}

extension ClientDesk {
    /// Proposes a change of users. Calls `done` on this loop once the node has adopted the outcome,
    /// or answers the request with the reason for the failure.
    func change(
        _ change: TopologyChange, answering number: UInt64,
        done: @escaping @Sendable (ClientDesk) -> Void
    ) {
        let (node, loop) = (node, index)
        host.propose(change) { reason in
            guard let reason else { return node.onDesk(loop, done) }
            // A leader that loses its majority cannot tell whether the entry will be committed.
            node.answer(number, .error("ERR \(reason) [outcome=unknown]"))
        }
    }
}
