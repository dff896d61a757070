import MartletRESP

@testable import MartletClient

/// What a made-up cluster says: node 7 is at 10.0.0.7.
enum Cluster {
    static func node(_ number: Int) -> Endpoint {
        Endpoint(host: "10.0.\(number / 256).\(number % 256)", port: 7379)
    }

    /// The reply to `CLUSTER SLOTS`.
    static func slots(_ ranges: [(slots: ClosedRange<Int>, nodes: [Int])]) -> Reply {
        .array(
            ranges.map { range in
                let bounds = [range.slots.lowerBound, range.slots.upperBound]
                return .array(
                    bounds.map { .integer(Int64($0)) }
                        + range.nodes.map { number in
                            .array([
                                .bulk(node(number).host), .integer(7379), .bulk("id"), .map([]),
                            ])
                        })
            })
    }

    /// All slots on all of these nodes.
    static func shared(by nodes: [Int]) -> Reply { slots([(0...16383, nodes)]) }
}
