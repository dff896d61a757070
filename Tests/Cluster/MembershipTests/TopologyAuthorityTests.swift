import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

@Suite struct TopologyAuthorityTests {
    private static let id = ProposalID(joiningUpTo: .highest, random: 1)

    private func apply(
        _ event: AuthorityEvent, to authority: inout TopologyAuthority, at seconds: Double = 0
    ) -> [AuthorityEffect] {
        var effects: [AuthorityEffect] = []
        authority.apply(event, now: at(seconds), into: &effects)
        return effects
    }

    private func preparations(in effects: [AuthorityEffect]) -> [Preparation] {
        effects.compactMap {
            if case .prepare(_, let preparation) = $0 { preparation } else { nil }
        }
    }

    private func deciding(_ topology: Topology, term: UInt64 = 1) -> TopologyAuthority {
        TopologyAuthority(topology: topology, node: node(1), term: term)
    }

    /// An authority of three members that waits for their answers to a join, and what it asked.
    private func joining() throws -> (authority: TopologyAuthority, preparation: Preparation) {
        var authority = deciding(try cluster(3))
        let effects = apply(.proposed(Self.id, .join(description(4))), to: &authority)
        let asked = preparations(in: effects)
        #expect(asked.count == 3)
        return (authority, try #require(asked.first))
    }

    @Test func `a member that answers twice counts once`() throws {
        var (authority, preparation) = try joining()
        for _ in 0..<3 {
            #expect(
                apply(.prepared(by: node(2), preparation, isEmpty: true), to: &authority) == [])
        }
        #expect(authority.topology.epoch == 3)
    }

    @Test func `the topology is committed before anybody hears of it`() throws {
        var (authority, preparation) = try joining()
        _ = apply(.prepared(by: node(1), preparation, isEmpty: true), to: &authority)
        _ = apply(.prepared(by: node(2), preparation, isEmpty: true), to: &authority)
        let effects = apply(.prepared(by: node(3), preparation, isEmpty: true), to: &authority)
        let newest = try cluster(4)
        #expect(effects == [.append(newest)])
        #expect(authority.topology.epoch == 3)
        #expect(
            apply(.committed(newest), to: &authority) == [
                .distribute(newest, to: node(2)), .distribute(newest, to: node(3)),
                .distribute(newest, to: node(4)), .accept(Self.id, newest),
            ])
    }

    @Test func `an answer to an attempt that was given up does not count for the next`() throws {
        var (authority, first) = try joining()
        _ = apply(.ticked, to: &authority, at: 2)
        let effects = apply(
            .proposed(ProposalID(joiningUpTo: .highest, random: 2), .join(description(4))),
            to: &authority, at: 2)
        let second = try #require(preparations(in: effects).first)
        #expect(second.epoch == first.epoch)
        #expect(second.attempt > first.attempt)
        for number in 1...3 {
            #expect(
                apply(.prepared(by: node(number), first, isEmpty: true), to: &authority, at: 2)
                    == [.release(node(number), first)])
        }
        #expect(authority.topology.epoch == 3)
    }

    /// Has the change planned for a cluster that holds data, of which `silent` says nothing.
    private func plan(
        _ change: TopologyChange, _ authority: inout TopologyAuthority, silent: Int = 0,
        at seconds: Double = 0
    ) {
        var effects = apply(.proposed(Self.id, change), to: &authority, at: seconds)
        if let asked = preparations(in: effects).first {
            _ = apply(.prepared(by: node(1), asked, isEmpty: false), to: &authority, at: seconds)
        }
        for member in authority.topology.members where member.number != node(silent) {
            let told = AuthorityEvent.progressed(by: member.number, MoveProgress(settledEpoch: 0))
            effects += apply(told, to: &authority, at: seconds)
        }
        for case .append(let next) in effects { _ = apply(.committed(next), to: &authority) }
    }

    private func tick(_ authority: inout TopologyAuthority, at seconds: Double) {
        for case .append(let next) in apply(.ticked, to: &authority, at: seconds) {
            _ = apply(.committed(next), to: &authority, at: seconds)
        }
    }

    @Test(arguments: [3_000_000_000, nil] as [UInt64?])
    func `a plan begins when the members have settled, or waits`(settleNs: UInt64?) throws {
        var authority = deciding(try cluster(3))
        authority.settleNs = settleNs
        for (joiner, seconds) in [(4, 0.0), (5, 2.0)] {
            plan(.join(description(joiner)), &authority, at: seconds)
            tick(&authority, at: seconds)
        }
        tick(&authority, at: 4.9)
        #expect(authority.topology.plan?.state == .staged && authority.topology.transfers.isEmpty)
        tick(&authority, at: 5)
        #expect(authority.topology.plan?.state == (settleNs == nil ? .staged : .running))
        #expect(authority.topology.goal?.members.count == 5)
    }

    @Test func `a node joins while a member is away`() throws {
        var authority = deciding(try cluster(3))
        plan(.join(description(4)), &authority, silent: 3)
        #expect(authority.topology.members.count == 3)
        authority.absent = [node(3)]
        tick(&authority, at: 1)
        #expect(authority.topology.members.count == 4)
    }

    @Test func `attempts grow from one term to the next`() throws {
        let (authority, first) = try joining()
        var restarted = deciding(authority.topology, term: 2)
        let effects = apply(
            .proposed(Self.id, .join(description(4))), to: &restarted, at: 0.5)
        let second = try #require(preparations(in: effects).first)
        #expect(second.attempt > first.attempt)
    }

    @Test func `an answer after the time-out does not count`() throws {
        var (authority, preparation) = try joining()
        for number in 1...2 {
            _ = apply(.prepared(by: node(number), preparation, isEmpty: true), to: &authority)
        }
        let effects = apply(
            .prepared(by: node(3), preparation, isEmpty: true), to: &authority, at: 2)
        #expect(
            effects.last
                == .refuse(
                    Self.id,
                    reason:
                        "node 3 did not respond: a change that moves partitions needs all members",
                    isFinal: false
                ))
        #expect(authority.topology.epoch == 3)
    }

    @Test func `the queue is bounded`() throws {
        var (authority, _) = try joining()
        for number in 1...TopologyAuthority.proposalsMax {
            let id = ProposalID(joiningUpTo: .highest, random: UInt64(100 + number))
            #expect(apply(.proposed(id, .flush(stamp: 1)), to: &authority) == [])
        }
        let effects = apply(
            .proposed(ProposalID(joiningUpTo: .highest, random: 99), .flush(stamp: 1)),
            to: &authority)
        #expect(
            effects == [
                .refuse(
                    ProposalID(joiningUpTo: .highest, random: 99),
                    reason: "64 topology changes are pending: try again later",
                    isFinal: false)
            ])
    }

    @Test func `what is refused without asking anybody is refused at once`() throws {
        var authority = deciding(try cluster(1))
        let effects = apply(.proposed(Self.id, .leave(description(1).id)), to: &authority)
        let refusal = TopologyRefusal.lastMemberCannotLeave
        #expect(effects == [.refuse(Self.id, reason: refusal.description)])
    }

    @Test func `a proposal that is made again while it is treated is treated once`() throws {
        var (authority, _) = try joining()
        #expect(apply(.proposed(Self.id, .join(description(4))), to: &authority) == [])
        let other = ProposalID(joiningUpTo: .highest, random: 2)
        #expect(apply(.proposed(other, .flush(stamp: 1)), to: &authority) == [])
        #expect(apply(.proposed(other, .flush(stamp: 1)), to: &authority) == [])
        let effects = apply(.deposed(reason: "gone"), to: &authority)
        #expect(
            effects.suffix(2) == [
                .refuse(Self.id, reason: "gone", isFinal: false),
                .refuse(other, reason: "gone", isFinal: false),
            ])
    }

    /// A flush waits for all members, and so for one that does not know yet that it is one.
    @Test func `a node that is in already and asks again does not wait for a flush`() throws {
        var authority = deciding(try cluster(3))
        let flush = apply(.proposed(Self.id, .flush(stamp: 9)), to: &authority)
        guard case .append(let flushed)? = flush.first else {
            Issue.record("\(flush)")
            return
        }
        _ = apply(.committed(flushed), to: &authority)
        let again = ProposalID(joiningUpTo: .highest, random: 2)
        #expect(
            apply(.proposed(again, .join(description(3))), to: &authority)
                == [.accept(again, flushed)])
        #expect(apply(.proposed(again, .join(description(4))), to: &authority) == [])
    }

    @Test func `members hold writes no longer for what the log did not take`() throws {
        var (authority, preparation) = try joining()
        for index in 1...3 {
            _ = apply(
                .prepared(by: node(index), preparation, isEmpty: true), to: &authority)
        }
        let effects = apply(.declined(reason: "not now"), to: &authority)
        #expect(
            effects == (1...3).map { .release(node($0), preparation) }
                + [.refuse(Self.id, reason: "not now", isFinal: false)])
        #expect(apply(.declined(reason: "not now"), to: &authority) == [])
    }

    @Test func `who decides no more lets members go on, unless the change may be made`() throws {
        var (authority, preparation) = try joining()
        var effects = apply(.deposed(reason: "gone"), to: &authority)
        #expect(
            effects == [
                .release(node(1), preparation), .release(node(2), preparation),
                .release(node(3), preparation),
                .refuse(Self.id, reason: "gone", isFinal: false),
            ])
        (authority, preparation) = try joining()
        for number in 1...3 {
            _ = apply(.prepared(by: node(number), preparation, isEmpty: true), to: &authority)
        }
        effects = apply(.deposed(reason: "gone"), to: &authority)
        #expect(
            effects == [
                .refuse(
                    Self.id, reason: "gone; this change may still be made", isFinal: false)
            ])
    }

    @Test func `what the log declines is refused, and the next proposal is treated`() throws {
        var authority = deciding(try cluster(1))
        _ = apply(.proposed(Self.id, .flush(stamp: 9)), to: &authority)
        #expect(
            apply(.declined(reason: "full"), to: &authority)
                == [.refuse(Self.id, reason: "full", isFinal: false)])
        let next = apply(
            .proposed(ProposalID(joiningUpTo: .highest, random: 2), .flush(stamp: 9)),
            to: &authority)
        #expect(next.count == 1)
    }

    @Test func `after a start, the topology is distributed until all have adopted it`() throws {
        var authority = deciding(try cluster(3))
        let topology = authority.topology
        #expect(
            apply(.ticked, to: &authority, at: 1) == [
                .distribute(topology, to: node(2)), .distribute(topology, to: node(3)),
            ])
        #expect(apply(.ticked, to: &authority, at: 1.1) == [])
        _ = apply(.adopted(by: node(2), epoch: 3), to: &authority, at: 1.2)
        #expect(apply(.ticked, to: &authority, at: 2) == [.distribute(topology, to: node(3))])
        _ = apply(.adopted(by: node(3), epoch: 2), to: &authority, at: 2)
        #expect(authority.deadlineNs == at(2.5).monotonicNs)
        _ = apply(.adopted(by: node(3), epoch: 3), to: &authority, at: 2)
        #expect(authority.deadlineNs == nil)
    }

    @Test func `a flush is answered when all have adopted it`() throws {
        var authority = deciding(try cluster(1))
        let flushed = try cluster(1).applying(.flush(stamp: 9), clusterIsEmpty: false)
        #expect(
            apply(.proposed(Self.id, .flush(stamp: 9)), to: &authority) == [.append(flushed)])
        #expect(apply(.committed(flushed), to: &authority) == [.accept(Self.id, flushed)])
        authority = deciding(try cluster(2))
        let both = try cluster(2).applying(.flush(stamp: 9), clusterIsEmpty: false)
        _ = apply(.proposed(Self.id, .flush(stamp: 9)), to: &authority)
        #expect(apply(.committed(both), to: &authority) == [.distribute(both, to: node(2))])
        #expect(
            apply(.adopted(by: node(2), epoch: 3), to: &authority) == [.accept(Self.id, both)])
    }

    // MARK: Clusters that hold data

    /// An authority of three members that has found data, and waits to hear whether all know how
    /// partitions are moved.
    private func consulting() throws -> TopologyAuthority {
        var (authority, preparation) = try joining()
        let effects = apply(.prepared(by: node(2), preparation, isEmpty: false), to: &authority)
        let released = (1...3).map { AuthorityEffect.release(node($0), preparation) }
        let asked = (1...3).map { AuthorityEffect.inquire(node($0)) }
        #expect(effects == released + asked)
        return authority
    }

    @Test func `a change under data is a plan, once all members know how that goes`() throws {
        var authority = try consulting()
        let planned = try cluster(3).applying(.join(description(4)), clusterIsEmpty: false)
        let progress = MoveProgress(settledEpoch: 3)
        for number in [3, 3, 1] {
            #expect(apply(.progressed(by: node(number), progress), to: &authority) == [])
        }
        #expect(
            apply(.progressed(by: node(2), progress), to: &authority) == [.append(planned)])
        #expect(apply(.committed(planned), to: &authority).last == .accept(Self.id, planned))
    }

    @Test func `who does not say that it can move partitions is named`() throws {
        var authority = try consulting()
        let progress = MoveProgress(settledEpoch: 3)
        for number in [1, 3] {
            _ = apply(.progressed(by: node(number), progress), to: &authority)
        }
        // Asked once more.
        #expect(apply(.ticked, to: &authority, at: 0.5).last == .inquire(node(2)))
        let reason =
            "node 2 did not confirm support for moving partitions: every member must run "
            + "a release that supports rebalancing"
        #expect(
            apply(.ticked, to: &authority, at: 2).first == .refuse(Self.id, reason: reason))
        #expect(authority.topology.epoch == 3)
    }

    @Test func `who was found to hold data is not asked again before a flush`() throws {
        var authority = try consulting()
        _ = apply(.ticked, to: &authority, at: 2)
        let join = TopologyChange.join(description(4))
        let asked = (1...3).map { AuthorityEffect.inquire(node($0)) }
        #expect(
            apply(
                .proposed(ProposalID(joiningUpTo: .highest, random: 2), join), to: &authority, at: 2
            ) == asked)
        _ = apply(.ticked, to: &authority, at: 4)
        let flushed = try cluster(3).applying(.flush(stamp: 9), clusterIsEmpty: false)
        #expect(
            apply(.proposed(Self.id, .flush(stamp: 9)), to: &authority, at: 4)
                == [.append(flushed)])
        _ = apply(.committed(flushed), to: &authority, at: 4)
        for number in 2...3 {
            _ = apply(.adopted(by: node(number), epoch: 4), to: &authority, at: 4)
        }
        let effects = apply(
            .proposed(ProposalID(joiningUpTo: .highest, random: 3), join), to: &authority, at: 4)
        #expect(preparations(in: effects).count == 3)
    }

    @Test func `a plan goes on as soon as all members are far enough`() throws {
        let planned = try cluster(3).applying(.join(description(4)), clusterIsEmpty: false)
        var authority = deciding(planned)
        let asked = (1...4).map { AuthorityEffect.inquire(node($0)) }
        let first = try #require(planned.movingOn { _ in nil })
        let begun = apply(.ticked, to: &authority, at: 1)
        #expect(begun.last == .append(first))
        // Nobody has asked for it, so nobody is answered; and the log brings it to the members.
        #expect(apply(.committed(first), to: &authority, at: 1) == [])
        #expect(apply(.ticked, to: &authority, at: 1.1) == asked)
        let progress = MoveProgress(
            settledEpoch: first.epoch, verified: first.transfers.map(\.partition))
        for number in 1...3 {
            #expect(
                apply(.progressed(by: node(number), progress), to: &authority, at: 1.1) == [])
        }
        let second = try #require(first.movingOn { _ in progress })
        let last = apply(.progressed(by: node(4), progress), to: &authority, at: 1.1)
        #expect(last == [.append(second)])
        // The log did not take it: it is tried again.
        #expect(apply(.declined(reason: "not now"), to: &authority, at: 1.2) == [])
        #expect(apply(.ticked, to: &authority, at: 1.3) == asked + [.append(second)])
    }

    @Test func `a step that few partitions can take waits a moment for more`() throws {
        let planned = try cluster(3).applying(.join(description(4)), clusterIsEmpty: false)
        var authority = deciding(planned)
        let first = try #require(planned.movingOn { _ in nil })
        _ = apply(.ticked, to: &authority, at: 1)
        _ = apply(.committed(first), to: &authority, at: 1)
        let progress = MoveProgress(
            settledEpoch: first.epoch, verified: first.transfers.prefix(2).map(\.partition))
        for number in 1...4 {
            _ = apply(.progressed(by: node(number), progress), to: &authority, at: 1.1)
        }
        let second = AuthorityEffect.append(try #require(first.movingOn { _ in progress }))
        #expect(!apply(.ticked, to: &authority, at: 1.2).contains(second))
        #expect(apply(.ticked, to: &authority, at: 1.8).contains(second))
    }

    @Test func `who holds writes is released only where the change will never be made`() throws {
        var authority = TopologyAuthority(topology: try cluster(3), node: node(1), term: 2)
        func answer(epoch: UInt64, term: UInt64) -> [AuthorityEffect] {
            let preparation = Preparation(epoch: epoch, attempt: term << 24 + 1)
            return apply(.prepared(by: node(2), preparation, isEmpty: true), to: &authority)
        }
        let earlier = Preparation(epoch: 4, attempt: 1 << 24 + 1)
        #expect(answer(epoch: 4, term: 1) == [.release(node(2), earlier)])
        // It was made; and a later leader may make it.
        #expect(answer(epoch: 3, term: 1) == [])
        #expect(answer(epoch: 4, term: 3) == [])
    }
}
