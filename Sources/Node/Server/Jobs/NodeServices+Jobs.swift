internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSessions
internal import MartletSettings

/// `DKEYS`, for sessions and the admin port. Callbacks run on the first loop, which has the jobs.
extension NodeServices {
    private static let hotKeysDefault = 10

    /// - Parameter isWanted: asked now and then while a job runs; if it is false, the job is
    /// cancelled.
    func run(
        _ command: KeysCommand, isWanted: @escaping @Sendable () -> Bool,
        done: @escaping @Sendable (Reply) -> Void
    ) {
        mailboxes[0].send(
            .call { host in
                guard let shard = host.shard else { return }
                let (board, arguments) = (shard.jobs.board, command.arguments)
                let viewer = command.user.isUnrestricted ? nil : command.user.name
                if command.id == .keysJobs {
                    board.list(for: viewer, done: done)
                } else if command.id == .keysStatus {
                    board.status(of: arguments[2], for: viewer, done: done)
                } else if command.id == .keysCancel {
                    board.cancel(arguments[2], for: viewer, done: done)
                } else if command.id == .keysHot {
                    Self.listHotKeys(command, shard, done: done)
                } else {
                    Self.start(command, shard, isWanted: isWanted, done: done)
                }
            })
    }

    private static func start(
        _ command: KeysCommand, _ shard: Shard, isWanted: @escaping () -> Bool,
        done: @escaping (Reply) -> Void
    ) {
        let user = JobUser(
            name: command.user.name, keys: command.user.keyFilter(for: command.id)?.globs,
            commands: command.user.commands(beside: command.id)?.map(\.description))
        let spec: JobSpec
        do throws(CommandFailure) {
            spec = try JobSpec(
                Array(command.arguments.dropFirst()), by: user, in: command.database,
                startMs: shard.now.wallMs)
        } catch {
            return done(.error(error.text))
        }
        if let refusal = command.refusal(of: spec, allowsFlush: shard.configuration.allowsFlush) {
            return done(refusal)
        }
        let isPermitted = { [unowned shard] in command.isPermitted(spec, by: shard.clients.users) }
        shard.jobs.board.start(spec, isWanted: isWanted, isPermitted: isPermitted, done: done)
    }

    private static func listHotKeys(
        _ command: KeysCommand, _ shard: Shard, done: @escaping (Reply) -> Void
    ) {
        let given = command.arguments.dropFirst(2).map { Int64(decimal: $0) ?? 0 }
        guard given.count <= 1, case let count = given.first.map(Int.init) ?? hotKeysDefault,
            1...HotKeys.countMax ~= count
        else { return done(.error("ERR HOT takes one count, from 1 to \(HotKeys.countMax)")) }
        let (filter, members) = (
            command.user.keyFilter(for: command.id), shard.topology.members.count
        )
        shard.gatherHotKeys { keys, answered in
            let coverage: [Reply] = [
                .bulk("members"), .integer(Int64(members)), .bulk("answered"),
                .integer(Int64(answered)),
            ]
            let fields = keys.fields(count: count) {
                command.user.mayUse($0.database.index, from: command.database.index)
                    && filter?.shows($0.bytes) ?? true
            }
            done(.map(fields + coverage))
        }
    }
}

extension Shard {
    /// Takes a peer's request about jobs or hot keys. Returns false for any other.
    func serveJobs(_ words: [[UInt8]], done: @escaping (Reply) -> Void) -> Bool {
        guard words != HotKeys.request else {
            gatherOwnHotKeys { done($0.response) }
            return true
        }
        guard words.first == JobBoard.peerCommand else { return false }
        let (services, origin, done) = (services, index, Confined(done, to: loop))
        services.mailboxes[0].send(
            .call { host in
                host.shard?.jobs.board.serve(words) { reply in
                    services.run(on: origin) { done.value(reply) }
                }
            })
        return true
    }

    /// `done` gets the sum over the members that answer, and their number.
    func gatherHotKeys(done: @escaping (HotKeys, Int) -> Void) {
        gatherOwnHotKeys { [weak self] own in
            self?.clients.askMembers(HotKeys.request) { responses in
                let parts = [own] + responses.replies.compactMap(HotKeys.init(response:))
                done(HotKeys(adding: parts), parts.count)
            }
        }
    }

    private func gatherOwnHotKeys(done: @escaping (HotKeys) -> Void) {
        let done = Confined(done, to: loop)
        services.gather(origin: index, { (shard: Shard) in shard.hotKeys.hotKeys }) { _, parts in
            done.value(HotKeys(adding: parts))
        }
    }
}
