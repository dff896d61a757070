internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletSessions

/// Clients publish on one channel, also from transactions and in pipelines. Others subscribe to it
/// or to a pattern, on any node.
///
/// A message arrives at most once, and never if it was not done. Between two healthy nodes it
/// reaches every subscriber, after those that were answered or pipelined before it. A subscriber
/// that misses one is closed once the two nodes are connected again.
final class Channels: Routine {
    private final class Subscription {
        let node: Int
        var received: [String] = []
        var confirmedNs = UInt64.max
        /// When its connection was last seen open, on a node that had not been decommissioned.
        var openNs: UInt64 = 0

        init(node: Int) { self.node = node }
    }

    private struct Message {
        let call: Call
        /// The number of the first message of its pipeline.
        let batch: Int
        /// Those that were confirmed, on nodes of the publisher's region that its node could reach.
        let audience: [Subscription]
        /// All that were confirmed.
        let entitled: [Subscription]
        /// Of the publisher's node.
        let life: Int?
    }

    /// A subscriber's loop may write a message after the publisher has its reply.
    private static let deliveryNs: UInt64 = 50_000_000
    /// A gap is reported every second.
    private static let reportNs: UInt64 = 2_500_000_000
    private static let groupCallsMax = 20

    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let publishers, subscribers: [SessionClient]
    /// By subscriber.
    private var current: [Subscription?] = [nil, nil, nil]
    /// The payload of each is its index.
    private var messages: [Message] = []
    private var group: KeyGroup?
    /// When the faults had ended.
    private var finishNs: UInt64 = 0

    init(_ scene: Scene) {
        self.scene = scene
        publishers = (0..<2).map { _ in SessionClient(scene) }
        subscribers = current.map { _ in SessionClient(scene) }
    }

    /// The run waits for a subscriber with a gap to be closed, or until that is overdue.
    var isBusy: Bool {
        guard !publishers.contains(where: \.isBusy) else { return true }
        guard cluster.timeNs < finishNs + 2 * Self.reportNs + missedNs else { return false }
        let open = zip(subscribers, current).compactMap { $0.isReady ? $1 : nil }
        return messages.indices.contains { number in
            missing(number).contains { one in open.contains { $0 === one } }
        }
    }

    func finish(_ random: inout SeededRandom) {
        finishNs = finishNs == 0 ? cluster.timeNs : finishNs
    }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {
        for index in subscribers.indices { listen(index, &random) }
        for publisher in publishers where random.oneIn(3) && publisher.connect(&random) {
            let group =
                group.flatMap { $0.calls.count < Self.groupCallsMax ? $0 : nil }
                ?? addGroup(&random)
            self.group = group
            let (batch, audience) = (messages.count, audience(of: publisher))
            for number in batch..<batch + Int.random(in: 1...3, using: &random) {
                let form = [Call.Form.plain, .plain, .multi, .script].randomElement(using: &random)
                let write = form == .plain ? [] : [["SET", group.keys[0], "\(number)"]]
                let call = Call(
                    form ?? .plain, write + [["PUBLISH", "news", "\(number)"]], startNs: nowNs)
                messages.append(
                    Message(
                        call: call, batch: batch, audience: audience,
                        entitled: current.compactMap(\.self).filter { $0.confirmedNs < .max },
                        life: publisher.node.map { Int(cluster[$0].life) }))
            }
            publisher.pipeline(messages[batch...].map(\.call), in: group)
        }
    }

    private func listen(_ index: Int, _ random: inout SeededRandom) {
        let client = subscribers[index]
        if random.oneIn(100) { client.disconnect() }
        if !client.isReady, !client.isBusy { current[index] = nil }
        guard client.connect(&random), let node = client.node else { return }
        if let subscription = current[index] { return noteOpen(subscription) }
        let subscription = Subscription(node: node)
        current[index] = subscription
        client.subscribe(
            to: index == 0 ? "n*" : "news", by: index == 0 ? "PSUBSCRIBE" : "SUBSCRIBE",
            confirmed: { [unowned self] in subscription.confirmedNs = cluster.timeNs },
            { [unowned self] in receive($0, subscription) })
    }

    private func noteOpen(_ subscription: Subscription) {
        let standing = cluster.epochs.newest?.standing(of: cluster[subscription.node].number)
        if standing != .removed { subscription.openNs = cluster.timeNs }
    }

    private func audience(of publisher: SessionClient) -> [Subscription] {
        let hosts = publisher.node.flatMap { cluster[$0].process?.sessions.hosts } ?? []
        return zip(subscribers, current).compactMap { client, subscription in
            guard let node = client.node, let subscription, subscription.confirmedNs < .max,
                cluster.region(of: node) == publisher.node.map(cluster.region),
                node == publisher.node || hosts.allSatisfy({ $0.canReach(cluster[node].number) })
            else { return nil }
            return subscription
        }
    }

    private func receive(_ payload: String, _ subscription: Subscription) {
        guard let number = Int(payload), messages.indices.contains(number) else {
            return scene.fail(
                .messagesArrive, "received a message that was never published: \(payload)")
        }
        let call = messages[number].call
        call.wasDelivered = true
        guard subscription.received.contains(payload) else {
            return subscription.received.append(payload)
        }
        guard cluster.duplicatedNs < call.startNs else {
            return scene.shares.noteExcuse(.frameDuplicated, .messagesArrive, count: 1)
        }
        scene.fail(.messagesArrive, "\(call.text) has arrived twice")
    }

    func check(with checker: inout GroupChecker) {
        for case (let client, let subscription?) in zip(subscribers, current) where client.isReady {
            noteOpen(subscription)
        }
        for (number, message) in messages.enumerated() {
            let call = message.call
            if call.isNotDone {
                checker.cases.add(Rule.refusalsHold.rawValue)
                if call.wasDelivered { scene.fail(.refusalsHold, "\(call.text) has arrived") }
            }
            guard call.isAcknowledged, let endNs = call.end?.ns else { continue }
            let dueNs = endNs + Self.deliveryNs
            call.isChecked = true
            checkClosures(after: number, endNs: endNs, &checker)
            for subscription in message.audience where dueNs < subscription.openNs {
                let defect = defect(of: number, in: subscription.received)
                let isCalm = scene.isCalm(
                    during: call.startNs...dueNs, among: [call.node, subscription.node])
                if !isCalm { call.isChecked = false }
                checker.check(
                    .messagesArrive, holds: defect == nil,
                    unless: isCalm ? nil : .subscriberUnreachable, "\(call.text) \(defect ?? "")")
            }
        }
    }

    /// After this time without a response, a node counts a message as missed.
    private var missedNs: UInt64 {
        let options = cluster.options
        return UInt64(Int(options.consistency.stallMs) + options.sessionSettings.requestTimeoutMs)
            * 1_000_000
    }

    /// The subscriptions that lack an acknowledged message, unless its node has restarted since.
    private func missing(_ number: Int) -> [Subscription] {
        let message = messages[number]
        let node = cluster[message.call.node]
        guard message.call.isAcknowledged, node.isRunning, message.life == Int(node.life) else {
            return []
        }
        return message.entitled.filter { !$0.received.contains("\(number)") }
    }

    private func checkClosures(after number: Int, endNs: UInt64, _ checker: inout GroupChecker) {
        let call = messages[number].call
        for subscription in missing(number) {
            let calmNs = subscription.openNs - min(subscription.openNs, Self.reportNs)
            let nodes = [call.node, subscription.node]
            // Frames are still reordered after the faults, which delays no report.
            guard calmNs > endNs + missedNs,
                calmNs > finishNs
                    || scene.isCalm(during: calmNs...subscription.openNs, among: nodes)
            else { continue }
            checker.check(
                .messagesArrive, holds: false, unless: nil,
                "\(call.text) was missed by a subscriber that is still connected")
        }
    }

    private func defect(of number: Int, in received: [String]) -> String? {
        guard let place = received.firstIndex(of: "\(number)") else { return "has not arrived" }
        let message = messages[number]
        let overtaker = received[..<place].compactMap { Int($0) }.first {
            $0 > number
                && (messages[$0].batch == message.batch
                    || messages[$0].call.startNs > message.call.end?.ns ?? .max)
        }
        return overtaker.map { "has arrived after \(messages[$0].call.text)" }
    }
}
