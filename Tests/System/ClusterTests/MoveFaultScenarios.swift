import MartletEssentials
import MartletHistories
import Testing

extension ClusterScenarios {
    /// Members join and leave while the network and processes fail, and clients write. No admin
    /// does anything about the faults.
    @Suite struct MoveFaultScenarios {}
}

extension ClusterScenarios.MoveFaultScenarios {
    @Test func `one joins and one leaves through cuts, one way too, and pauses`() throws {
        let network = try Network.make(nodes: 4)
        let settings = Cluster.slowCopying.merging([
            "request-timeout-ms": "500", "probe-period-ms": "200",
        ]) { $1 }
        let cluster = try Cluster(nodes: 3, settings, on: network)
        let ballast = try Ballast(bytes: 16 << 20, at: cluster[0])
        // Not at the one that is to leave.
        let load = Load(on: Array(cluster.nodes[1...]), Load.Plan(seed: 24, pauseUs: 5_000))
        try load.waitFor(more: 300)

        try cluster.add()
        try disturb(cluster, network, load, mover: 3, other: 0)
        try cluster.copyAtFullSpeed()
        try cluster.waitForRest()
        #expect(try cluster.partitionsHeld() == [48, 48, 48, 48])

        // The founder: a voter, whose seat has to go to the new one.
        try cluster.copySlowly()
        try cluster[1].order("leave", "1")
        try disturb(cluster, network, load, mover: 0, other: 3)
        try cluster.copyAtFullSpeed()
        #expect(try cluster.awaitEnd(0) == .exited(0))
        try cluster.waitForRest()
        #expect(try cluster.partitionsHeld() == [64, 64, 64])
        try cluster.waitForVoters(3)

        #expect(try cluster.defects(of: load, .eventual, after: .reads) == [])
        #expect(try ballast.missing(at: cluster[2]) == [])
    }

    /// Once copying has begun, one fault after the other, with no time for it to end in between.
    private func disturb(
        _ cluster: Cluster, _ network: any FaultyNetwork, _ load: Load, mover: Int, other: Int
    ) throws {
        let before = try cluster.copiedBytes()
        try wait(for: "copying to begin", within: .seconds(60), every: 20_000) {
            try cluster.copiedBytes() > before + 16 * Ballast.valueSize
        }
        let rest = cluster.others([mover])
        try network.apply(.cut(from: rest, to: [mover]))
        // Until that is noticed, and connections are given up with what was on its way in them.
        try wait(for: "the cut to be noticed", within: .seconds(60), every: 50_000) {
            try cluster[1].report("transfers")["nodes"]?.elements[mover]["reachable"] == false
        }
        try network.apply(.cut(from: [mover], to: rest))
        try load.waitFor(more: 300)
        try network.apply(.split([mover, other], [1, 2]))
        try load.waitFor(more: 100)
        for paused in [mover, other] {
            cluster[paused].pause()
            try network.heal()
            try load.waitFor(more: 300)
            // Else the faults have met nothing.
            #expect(try cluster[1].isMoving())
            if paused == mover { cluster[other].pause() }
            cluster[paused].resume()
        }
    }
}
