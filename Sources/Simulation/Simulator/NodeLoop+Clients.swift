internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// What a session of the server makes of its client's commands.
extension NodeLoop {
    // MARK: Beginning

    /// Begins the next command, and the others after what follows from it.
    func takeCommand(
        _ connection: ClientConnection
    ) {
        guard connection.canTakeCommand, let command = connection.input.popFirst() else {
            connection.isAwaited = false
            return
        }
        connection.isAlone = false
        state.work.prepend(.takeCommand(connection))
        let sequence = connection.takeSequences(1)
        var pending = ClientConnection.Pending(
            sequence: sequence, command: command, request: nil, progress: .waiting)
        switch Invocation.interpret(arguments: command.words) {
        case .key(let request):
            let number = note(request, of: connection, sentNs: command.sentNs)
            pending.request = number
            connection.pending.append(pending)
            submit(request, number, sequence, connection)
        case .plan(let plan):
            let progress = ClientConnection.PlanProgress(plan)
            pending.progress = .plan(progress)
            connection.pending.append(pending)
            advance(progress, sequence, [], connection)
            if plan.runsAlone, !connection.pending.isEmpty { connection.isAlone = true }
        case .failure(let reply):
            connection.pending.append(pending)
            complete(connection, sequence, reply)
        case .session:
            connection.pending.append(pending)
            let reply = Reply.error("ERR a command that connections do not know here")
            complete(connection, sequence, reply)
        }
    }

    /// The request as it is known to checkers.
    private func note(
        _ request: KeyRequest, of connection: ClientConnection, sentNs: UInt64
    ) -> UInt64 {
        let wanted =
            request.consistency.map { connection.wanted.overridden(by: $0) } ?? connection.wanted
        let terms = cluster.terms(of: ObjectKey(request.key), wanted, at: connection.node)
        let number = cluster.clients.add(
            request.arguments, at: connection.node, terms, sentNs: sentNs, atNs: cluster.timeNs,
            clockNs: process.shards[connection.loop].clockReadNs, connection: connection.place)
        cluster.observer?(.submitted(number))
        return number
    }

    /// Brings a request to the shard of its key.
    private func submit(
        _ keyRequest: KeyRequest, _ number: UInt64, _ sequence: UInt32,
        _ connection: ClientConnection
    ) {
        let wanted =
            keyRequest.consistency.map { connection.wanted.overridden(by: $0) }
            ?? connection.wanted
        let request = cluster.request(
            keyRequest, from: connection.origin(of: sequence), wanted, at: index, loop: shard,
            process)
        let target = cluster.sharding(of: index).shard(of: request.key.position)
        guard target != shard else { return apply(.requested(request)) }
        guard process.shards[target].inbox.count < cluster.options.mailboxMax else {
            let text = "too many requests wait for the shard's loop"
            return complete(connection, sequence, .error("OVERLOADED", .notDone, text))
        }
        cluster.post(.requested(request), to: index, shard: target)
    }

    /// Takes a plan one step further.
    private func advance(
        _ progress: ClientConnection.PlanProgress, _ sequence: UInt32, _ replies: [Reply],
        _ connection: ClientConnection
    ) {
        switch progress.plan.advance(replies: replies) {
        case .finished(let reply): complete(connection, sequence, reply)
        case .later: advance(progress, sequence, [], connection)
        case .requests(let requests):
            progress.replies = [Reply](repeating: .null, count: requests.count)
            progress.missing = requests.count
            progress.firstSequence = connection.takeSequences(requests.count)
            for (offset, request) in requests.enumerated() {
                let part = progress.firstSequence + UInt32(offset)
                let number = note(request, of: connection, sentNs: cluster.timeNs)
                connection.parts[part] = number
                submit(request, number, part, connection)
            }
        }
    }

    // MARK: Answering

    /// A request of this connection was answered.
    func complete(
        _ connection: ClientConnection, _ sequence: UInt32, _ reply: Reply
    ) {
        guard !connection.isBroken else { return }
        guard let index = connection.pendingIndex(of: sequence) else {
            return cluster.violations.append("a command of a connection was answered twice")
        }
        let pending = connection.pending[index]
        guard pending.sequence != sequence else {
            connection.pending[index].progress = .ready(reply)
            return drain(connection)
        }
        guard case .plan(let progress) = pending.progress else { return }
        if let number = connection.parts.removeValue(forKey: sequence) {
            cluster.answer(number, reply)
        }
        progress.replies[Int(sequence - progress.firstSequence)] = reply
        progress.missing -= 1
        guard progress.missing == 0, !connection.isBroken else { return }
        let replies = progress.replies
        progress.replies = []
        advance(progress, pending.sequence, replies, connection)
    }

    private func drain(_ connection: ClientConnection) {
        var count = 0
        while count < connection.pending.count,
            case .ready(let reply) = connection.pending[count].progress
        {
            connection.output.append((connection.pending[count], reply))
            count += 1
        }
        guard count > 0 else { return }
        connection.pending.removeFirst(count)
        state.dirtyClients.append(connection)
        cluster.planPass(connection.node, shard)
    }

    /// Writes the replies of a pass, and goes on with commands that had to wait for room.
    func answerClients() {
        let dirty = state.dirtyClients
        state.dirtyClients = []
        for connection in dirty where !connection.isBroken {
            let output = connection.output
            connection.output = []
            // A fault may end the process as soon as a client has seen a reply.
            for (pending, reply) in output where !connection.isBroken {
                if let number = pending.request { cluster.answer(number, reply) }
                connection.answered.append((pending.command.tag, pending.command.words, reply))
            }
            if connection.canTakeCommand, !connection.input.isEmpty { cluster.wake(connection) }
        }
    }
}
