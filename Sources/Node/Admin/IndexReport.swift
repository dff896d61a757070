internal import MartletEssentials
public import MartletMembership

/// A secondary index, as one node has it. `GET /v1/indexes` is `{"indexes": […]}`.
public struct IndexReport: Sendable {
    private let definition: IndexDefinition
    private let fields: [(name: [UInt8], type: String)]
    private let partitions: (held: Int, indexed: Int)
    private let queries: (all: Int, failed: Int)

    public init(
        _ definition: IndexDefinition, fields: [(name: [UInt8], type: String)],
        partitions: (held: Int, indexed: Int), queries: (all: Int, failed: Int)
    ) {
        (self.definition, self.fields) = (definition, fields)
        (self.partitions, self.queries) = (partitions, queries)
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"name", "name_hex", "on", "prefixes", "fields": [{"name", "type"}], "partitions",
    ///      "partitions_indexed", "queries", "queries_failed"}
    ///
    /// The partitions are this node's, and the queries those of its clients since its start.
    var json: JSON {
        [
            "name": .readable(definition.name), "name_hex": .hexadecimal(definition.name),
            "on": .string(definition.isJSON ? "json" : "hash"),
            "prefixes": .array(definition.prefixes.map(JSON.readable)),
            "fields": .array(
                fields.map { ["name": .readable($0.name), "type": .string($0.type)] }),
            "partitions": .integer(partitions.held),
            "partitions_indexed": .integer(partitions.indexed),
            "queries": .integer(queries.all), "queries_failed": .integer(queries.failed),
        ]
    }

    /// One sample of each for each index.
    public static func metrics(of all: [IndexReport]) -> [Metric] {
        func samples(_ value: (IndexReport) -> Int) -> [MetricSample] {
            all.map { report in
                // Two names that are not UTF-8 must not get the same label.
                let name = report.definition.name
                let label = String(validating: name, as: UTF8.self) ?? "\(name)"
                return MetricSample(Double(value(report)), ["index": label])
            }
        }
        return [
            Metric(
                "martlet_index_partitions_pending", .gauge,
                "Partitions on this node that the secondary index has not indexed yet.",
                samples { $0.partitions.held - $0.partitions.indexed }),
            Metric(
                "martlet_index_queries_total", .counter,
                "Searches and aggregations of this node's clients.", samples(\.queries.all)),
            Metric(
                "martlet_index_query_failures_total", .counter,
                "Searches and aggregations of this node's clients that failed.",
                samples(\.queries.failed)),
        ]
    }
}
