internal import MartletAdmin
internal import MartletEssentials
internal import MartletSearch

extension NodeServices {
    func indexReports(at node: NodeNumber) -> [IndexReport] {
        let topology = reachability.current.topology
        return indexes.statuses.map {
            IndexReport(
                $0.definition, fields: $0.fields, partitions: $0.progress(at: node, in: topology),
                queries: ($0.queryCount, $0.failureCount))
        }
    }
}
