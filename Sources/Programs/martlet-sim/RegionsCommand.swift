internal import MartletEssentials
internal import MartletPlatform
internal import MartletSimulator

/// `martlet-sim regions`: the traffic between regions, and their convergence after a cut.
struct RegionsCommand {
    private var regions = [5]
    private var nodes = [50]
    private var partitions = [1024]
    private var wantsJSON = false

    /// A key has at most 16 replicas, three in each region.
    private static let regionsMax = 5
    /// More take hours.
    private static let nodesMax = 200

    /// - Parameter arguments: what follows the command's name.
    init(_ arguments: ArraySlice<String>) throws(Failure) {
        var rest = arguments
        while let name = rest.popFirst() {
            switch name {
            case "--json": wantsJSON = true
            case "--regions":
                regions = try StudyOptions.numbers(name, rest.popFirst(), 2...Self.regionsMax)
            case "--nodes":
                nodes = try StudyOptions.numbers(name, rest.popFirst(), 3...Self.nodesMax)
            case "--partitions": partitions = try StudyOptions.partitions(rest.popFirst())
            default: throw .usage("unknown option '\(name)'")
            }
        }
    }

    func run() throws(Failure) {
        var studies: [RegionStudy.Figures] = []
        for regions in regions {
            for nodes in nodes {
                for partitions in partitions {
                    studies.append(try Self.measure(regions, nodes, partitions))
                }
            }
        }
        Output.write(
            wantsJSON
                ? JSON.array(studies.map(\.json)).text + "\n" : RegionStudy.Figures.table(studies))
    }

    private static func measure(_ regions: Int, _ nodes: Int, _ partitions: Int) throws(Failure)
        -> RegionStudy.Figures
    {
        let name = "\(regions) regions of \(nodes) nodes, \(partitions) partitions"
        var study: RegionStudy
        do {
            study = try RegionStudy(regions: regions, nodesPerRegion: nodes, partitions: partitions)
        } catch {
            throw .failed("\(name): \(error)")
        }
        guard let figures = study.run() else {
            throw .failed("\(name): anti-entropy has not finished")
        }
        return figures
    }
}
