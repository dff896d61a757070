import MartletEssentials
import Testing

@testable import MartletEngine

/// A shard under a made-up load, which background work makes slower: what a pass of its loop does
/// of it, the commands of that pass wait for.
private struct Foreground {
    var pacer: Pacer
    var nowNs: UInt64 = 1_000_000_000
    /// What a second's background work has spent.
    private(set) var spent = 0
    private(set) var slowestNs: UInt64 = 0

    init(rateMin: Int = 1_000_000) {
        pacer = Pacer(Pacer.Settings(rateMax: 100_000_000, rateMin: rateMin))
    }

    /// Passes `seconds`, in steps of 1 ms, with `commands` in every tenth that take `quietNs`, and
    /// longer by `nsPerByte` of background work in the step.
    mutating func pass(
        seconds: Int, commands: Int, quietNs: UInt64 = 1_000_000, nsPerByte: Int = 0,
        isWorking: Bool = true
    ) {
        spent = 0
        slowestNs = 0
        for step in 0..<1000 * seconds {
            nowNs += 1_000_000
            var done = 0
            if isWorking {
                done = pacer.grant(nowNs: nowNs)
                pacer.spend(done)
            }
            spent += done
            let serviceNs = quietNs + UInt64(done * nsPerByte)
            slowestNs = max(slowestNs, serviceNs)
            guard step % 10 == 0 else { continue }
            for _ in 0..<commands { pacer.noteForeground(serviceNs: serviceNs) }
            pacer.tick(nowNs: nowNs)
        }
    }
}

@Suite struct PacerTests {
    @Test(arguments: [0, 500])
    func `a node without clients yields if peers' requests wait`(nsPerByte: Int) {
        var pacer = Pacer(Pacer.Settings(rateMax: 100_000_000, rateMin: 1_000_000))
        var spent = 0
        for step in 1...40_000 as ClosedRange<UInt64> {
            let nowNs = step * 1_000_000
            let done = step > 20_000 ? pacer.grant(nowNs: nowNs) : 0
            pacer.spend(done)
            if step > 30_000 { spent += done }
            pacer.notePeerRequest()
            pacer.noteTransit(delayNs: UInt64(100_000 + done * nsPerByte))
            pacer.notePass(ns: 10_000)
            pacer.tick(nowNs: nowNs)
        }
        #expect(nsPerByte == 0 ? spent > 300_000_000 : spent < 50_000_000)
    }

    @Test func `the delay that a backup causes does not become the baseline`() {
        var load = Foreground()
        load.pass(seconds: 20, commands: 20, isWorking: false)
        let rates = (0..<120).map { _ in
            let rate = load.pacer.leaseRate(nowNs: load.nowNs)
            let ns = UInt64(1_000_000 + rate / 10)
            load.pass(seconds: 1, commands: 20, quietNs: ns, isWorking: false)
            return rate
        }
        #expect(rates[0] < 10_000_000)
        #expect(rates.suffix(60).allSatisfy { $0 < 25_000_000 })
    }

    @Test(arguments: [0, 1 << 50, UInt64.max - 5_000_000], [999_900, 1_000_100] as [UInt64])
    func `transit time needs no common clock`(offsetNs: UInt64, nsPerMs: UInt64) {
        var transit = TransitDelay()
        for ms in 1...20_000 as ClosedRange<UInt64> {
            let delayNs: UInt64 = ms % 1000 == 0 ? 800_000 : 0
            let found = transit.measure(
                sentNs: offsetNs &+ ms * nsPerMs, nowNs: ms * 1_000_000 + delayNs)
            #expect(abs(Int(found) - Int(delayNs)) < 5000)
        }
    }

    @Test func `long passes slow nothing down where nobody waits for them`() {
        var pacer = Pacer()
        for step in 1...20_000 as ClosedRange<UInt64> {
            let nowNs = step * 1_000_000
            if step > 10_000 { pacer.spend(pacer.grant(nowNs: nowNs)) }
            pacer.notePass(ns: step > 10_000 ? 2_000_000 : 10_000)
            pacer.tick(nowNs: nowNs)
        }
        #expect(pacer.share == 1)
    }

    @Test func `with nobody to disturb it goes at full speed`() {
        var load = Foreground()
        load.pass(seconds: 10, commands: 0)
        #expect(load.pacer.share == 1)
        load.pass(seconds: 1, commands: 0)
        #expect((95_000_000...100_000_000).contains(load.spent))
    }

    /// Where it begins is less than the least rate then: what does no more than that looks as if
    /// there were nothing to do.
    @Test func `it gets past the least rate, however high that is`() {
        var load = Foreground(rateMin: 15_000_000)
        load.pass(seconds: 10, commands: 0)
        load.pass(seconds: 1, commands: 0)
        #expect((95_000_000...100_000_000).contains(load.spent))
    }

    @Test func `with clients, here or at a peer, it is done a little at a time`() {
        var pacer = Pacer(Pacer.Settings(rateMax: 100_000_000, rateMin: 1_000_000))
        // The largest grant of ten seconds in which so many requests come in each 10 ms.
        var startNs: UInt64 = 1_000_000_000
        func largestGrant(commands: Int, peerRequests: Int) -> Int {
            var largest = 0
            for step in 1...10_000 {
                let nowNs = UInt64(step) * 1_000_000 + startNs
                let granted = pacer.grant(nowNs: nowNs)
                pacer.spend(granted)
                // The first second still knows what was before.
                if step > 1000 { largest = max(largest, granted) }
                guard step % 10 == 0 else { continue }
                for _ in 0..<commands { pacer.noteForeground(serviceNs: 1_000_000) }
                for _ in 0..<peerRequests { pacer.notePeerRequest() }
                pacer.tick(nowNs: nowNs)
            }
            startNs += 10_000_000_000
            return largest
        }
        #expect(largestGrant(commands: 0, peerRequests: 0) > 90_000)
        #expect(largestGrant(commands: 0, peerRequests: 20) <= 32 << 10)
        #expect(largestGrant(commands: 20, peerRequests: 0) <= 32 << 10)
        #expect(largestGrant(commands: 0, peerRequests: 0) > 90_000)
    }

    @Test func `clients that do not notice do not slow it down`() {
        var load = Foreground()
        load.pass(seconds: 15, commands: 20)
        #expect(load.pacer.share == 1)
    }

    @Test func `it settles where the p99 is less than twice its quiet level`() {
        var load = Foreground()
        load.pass(seconds: 5, commands: 20, isWorking: false)
        // At full speed a step's work makes commands slower by 10 ms.
        load.pass(seconds: 10, commands: 20, nsPerByte: 100)
        load.pass(seconds: 20, commands: 20, nsPerByte: 100)
        #expect(load.slowestNs < 2_000_000)
        // A tenth of a ms of work a step is no disturbance: far more than the least is done.
        #expect(load.spent > 20 * 3_000_000)
    }

    @Test func `a foreground that is slow by itself is learnt, and not waited for`() {
        var load = Foreground()
        load.pass(seconds: 5, commands: 20)
        load.pass(seconds: 1, commands: 20, quietNs: 8_000_000)
        #expect(load.pacer.share < 0.2)
        load.pass(seconds: 20, commands: 20, quietNs: 8_000_000)
        #expect(load.pacer.share == 1)
    }

    @Test func `what is slow by chance does not slow it down`() {
        var pacer = Pacer()
        var random = SeededRandom(seed: 1)
        var nowNs: UInt64 = 1_000_000_000
        var shares: [Double] = []
        for step in 0..<60_000 {
            nowNs += 1_000_000
            // From ten seconds on there is work, which nobody feels.
            if step > 10_000 { pacer.spend(pacer.grant(nowNs: nowNs)) }
            if step % 10 == 0 { pacer.tick(nowNs: nowNs) }
            for _ in 0..<3 {
                // Once a second commands wait for an fsync, and a few take long at any time.
                let isSlow = step % 1000 < 8 || random.oneIn(150)
                let serviceNs = isSlow ? 2_000_000 + random.next() % 3_000_000 : 500_000
                pacer.noteForeground(serviceNs: serviceNs)
            }
            if step > 20_000 { shares.append(pacer.share) }
        }
        #expect(shares.reduce(0, +) / Double(shares.count) > 0.5)
    }

    @Test func `a burst shrinks to what a slow machine does in half a millisecond`() {
        var pacer = Pacer()
        var longestNs = 0
        for step in 1...20_000 {
            let nowNs = UInt64(step) * 1_000_000
            let granted = pacer.grant(nowNs: nowNs)
            pacer.spend(granted)
            pacer.noteBackground(ns: UInt64(granted * 50))
            if step > 15_000 { longestNs = max(longestNs, granted * 50) }
            guard step % 10 == 0 else { continue }
            for _ in 0..<20 { pacer.noteForeground(serviceNs: 1_000_000) }
            pacer.tick(nowNs: nowNs)
        }
        #expect(200_000..<500_000 ~= longestNs)
    }

    @Test func `work that begins anew begins slowly, and is soon as fast as it may`() {
        var load = Foreground()
        load.pass(seconds: 20, commands: 20, isWorking: false)
        #expect(load.pacer.share == 1)
        #expect(load.pacer.rate < 10_000_000)
        load.pass(seconds: 3, commands: 20)
        load.pass(seconds: 1, commands: 20)
        // A full burst in every pass, and no rate far above the one in use.
        #expect(load.spent >= 1000 * 32 << 10)
        #expect(load.pacer.rate < 2 * load.spent)
    }

    @Test func `the rate grows although one record takes many intervals`() {
        var pacer = Pacer(Pacer.Settings(rateMax: 100_000_000, rateMin: 1_000_000))
        var records = 0
        for step in 1...40_000 as ClosedRange<UInt64> {
            let nowNs = step * 1_000_000
            if step > 20_000, pacer.grant(nowNs: nowNs) > 0 {
                pacer.spend(8_000_000)
                records += 1
            }
            pacer.noteForeground(serviceNs: 1_000_000)
            pacer.tick(nowNs: nowNs)
        }
        #expect(100...251 ~= records)
    }

    @Test func `steady disturbance is never taken for the usual`() {
        var load = Foreground()
        load.pass(seconds: 5, commands: 20, isWorking: false)
        load.pass(seconds: 300, commands: 20, nsPerByte: 1000)
        // Even the least disturbs here; it goes on at that.
        #expect(load.pacer.share < 0.1)
    }

    /// A node that comes back is slow at first, and sent what it has missed from then on.
    @Test func `what is quiet is learnt beside work that has gone on since the start`() {
        var load = Foreground()
        load.pass(seconds: 1, commands: 20, quietNs: 20_000_000, nsPerByte: 100)
        load.pass(seconds: 30, commands: 20, nsPerByte: 100)
        var slowest: [UInt64] = []
        for _ in 0..<20 {
            load.pass(seconds: 1, commands: 20, nsPerByte: 100)
            slowest.append(load.slowestNs)
        }
        #expect(slowest.sorted()[10] < 2_000_000)
        #expect(load.spent > 2_000_000)
    }

    @Test func `it never falls below the least, however busy the foreground`() {
        var load = Foreground()
        load.pass(seconds: 5, commands: 20)
        for round in 0..<20 {
            let quietNs: UInt64 = 1_000_000 << UInt64(round % 10)
            load.pass(seconds: 1, commands: 20, quietNs: quietNs)
            #expect(load.spent >= 990_000)
            // Nor does what would take long to come back from.
            #expect(load.pacer.share > 0.009)
        }
    }

    @Test func `before anything is known it begins slowly`() {
        var load = Foreground()
        load.pass(seconds: 1, commands: 20)
        #expect(load.spent < 30_000_000)
    }

    @Test(arguments: [true, false])
    func `slow passes count where only peers have clients`(havePeersClients: Bool) {
        var pacer = Pacer()
        var nowNs: UInt64 = 1
        func pass(ns: UInt64, ticks: Int) {
            for _ in 0..<ticks {
                nowNs += 10_000_000
                for _ in 0..<10 {
                    pacer.notePass(ns: ns)
                    if havePeersClients { pacer.notePeerRequest() }
                }
                pacer.tick(nowNs: nowNs)
            }
        }
        pass(ns: 100_000, ticks: 300)
        let before = pacer.share
        pass(ns: 5_000_000, ticks: 30)
        #expect(havePeersClients ? pacer.share < before / 2 : pacer.share == before)
    }

    @Test func `the least rate is kept by a loop that comes late to it`() {
        let least = 16 << 20
        let record = 700
        var pacer = Pacer(Pacer.Settings(rateMax: least, rateMin: least))
        var nowNs: UInt64 = 1_000_000_000
        var (spent, largest) = (0, 0)
        for pass in 0..<1000 {
            for _ in 0..<10 { pacer.noteForeground(serviceNs: 1_000_000) }
            pacer.tick(nowNs: nowNs)
            var done = 0
            while pacer.grant(nowNs: nowNs) > 0 {
                pacer.spend(record)
                done += record
            }
            spent += done
            largest = max(largest, done)
            // The loop gets a processor 1 ms after its timer, and now and then 8 ms.
            nowNs = pacer.nextGrantNs(nowNs: nowNs) + (pass % 10 == 0 ? 8_000_000 : 1_000_000)
        }
        let rate = Double(spent) / Double(nowNs - 1_000_000_000) * 1e9
        #expect(rate > 0.97 * Double(least))
        #expect(rate < 1.03 * Double(least))
        #expect(largest < least / 300 + record)
    }

    @Test func `a record larger than the grant is paid for later`() {
        var pacer = Pacer(Pacer.Settings(rateMax: 1000, rateMin: 1000))
        #expect(pacer.grant(nowNs: 1_000_000_000) >= 0)
        pacer.spend(5000)
        #expect(pacer.grant(nowNs: 2_000_000_000) == 0)
        #expect(pacer.grant(nowNs: 9_000_000_000) == 0)
        for second in 10..<16 { _ = pacer.grant(nowNs: UInt64(second) * 1_000_000_000) }
        #expect(pacer.grant(nowNs: 16_000_000_000) > 0)
    }

    @Test func `pauses grow as the level falls, at most sixteenfold`() {
        var load = Foreground()
        #expect(load.pacer.lengthened(pauseMs: 100) == 1600)
        load.pass(seconds: 10, commands: 0)
        #expect(load.pacer.lengthened(pauseMs: 100) == 100)
    }

    @Test func `the latency of a finished bulk load does not hide interference`() {
        var load = Foreground()
        load.pass(seconds: 30, commands: 2000, quietNs: 30_000_000, isWorking: false)
        load.pass(seconds: 20, commands: 20, isWorking: false)
        load.pass(seconds: 10, commands: 20, nsPerByte: 1000)
        #expect(load.pacer.share < 0.1)
    }

    @Test(arguments: [0, 20])
    func `streams keep their own minimum beside clients that slow the rest`(commands: Int) {
        var load = Foreground()
        (load.pacer.settings.streamRateMin, load.pacer.settings.streamRateMax) = (50 << 20, 1 << 30)
        load.pass(seconds: 10, commands: commands, nsPerByte: 1000)
        #expect(load.pacer.streamRate == (commands == 0 ? 1 << 30 : 50 << 20))
        load.pacer.noteStreamed(bytes: 2 * load.pacer.streamRate, nowNs: 20_000_000_000)
        #expect(load.pacer.streamDueNs == 21_900_000_000)
    }
}
