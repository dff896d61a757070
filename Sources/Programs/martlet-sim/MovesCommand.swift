internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSimulator

/// `martlet-sim moves`: what plans cost in a cluster of so many nodes.
struct MovesCommand {
    private var nodes = Topology.membersMax
    private var partitions = Partitioning.countMax
    private var wantsJSON = false

    /// - Parameter arguments: what follows the command's name.
    init(_ arguments: ArraySlice<String>) throws(Failure) {
        var rest = arguments
        while let name = rest.popFirst() {
            switch name {
            case "--json": wantsJSON = true
            case "--nodes": nodes = rest.popFirst().flatMap { Int($0) } ?? 0
            case "--partitions": partitions = rest.popFirst().flatMap { Int($0) } ?? 0
            default: throw .usage("unknown option '\(name)'")
            }
        }
        guard 12...Topology.membersMax ~= nodes else {
            throw .usage("'--nodes' takes a number from 12 to \(Topology.membersMax)")
        }
        guard Partitioning.isValid(count: partitions) else {
            let bounds = "from \(Partitioning.countMin) to \(Partitioning.countMax)"
            throw .usage("'--partitions' takes a power of two \(bounds)")
        }
    }

    func run() throws(Failure) {
        do {
            var study = try MoveStudy(nodes: nodes, partitions: partitions) {
                SystemClock.monotonicNs()
            }
            let all = try study.run()
            Output.write(
                wantsJSON ? JSON.array(all.map(\.json)).text + "\n" : MoveStudy.Figures.table(all))
        } catch {
            throw .failed("\(error)")
        }
    }
}
