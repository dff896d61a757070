internal import MartletEssentials
internal import MartletPlatform
internal import MartletSimulator

/// `martlet-sim healing`: what comparing replicas costs in clusters of so many nodes.
struct HealingCommand {
    private var nodes = [5, 50, 200]
    private var partitions = [1024]
    private var wantsJSON = false

    /// More take hours.
    private static let nodesMax = 2000

    /// - Parameter arguments: what follows the command's name.
    init(_ arguments: ArraySlice<String>) throws(Failure) {
        var rest = arguments
        while let name = rest.popFirst() {
            switch name {
            case "--json": wantsJSON = true
            case "--nodes":
                nodes = try StudyOptions.numbers(name, rest.popFirst(), 3...Self.nodesMax)
            case "--partitions": partitions = try StudyOptions.partitions(rest.popFirst())
            default: throw .usage("unknown option '\(name)'")
            }
        }
    }

    func run() throws(Failure) {
        var studies: [HealingFigures] = []
        for count in nodes {
            for partitions in partitions {
                do {
                    studies.append(try HealingStudy(nodes: count, partitions: partitions).run())
                } catch {
                    throw .failed("\(count) nodes, \(partitions) partitions: \(error)")
                }
            }
        }
        if wantsJSON {
            Output.write(JSON.array(studies.map(\.json)).text + "\n")
        } else {
            Output.write(HealingFigures.table(studies))
        }
    }
}
