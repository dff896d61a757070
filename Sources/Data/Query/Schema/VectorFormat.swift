internal import MartletEssentials
internal import MartletRESP

/// The options of a `VECTOR` field. Search is exact, so those of an algorithm are only reported.
public struct VectorFormat: Sendable {
    enum Metric: String, CaseIterable {
        case cosine = "COSINE"
        case euclidean = "L2"
        case innerProduct = "IP"
    }

    static let dimensionsMax = 4096

    private(set) var dimensions = 0
    private(set) var metric = Metric.cosine
    private let algorithm: String
    private var tuning: [(name: String, value: Reply)] = []

    /// The bytes of one vector.
    var size: Int { 4 * dimensions }

    init(from reader: inout ArgumentReader) throws(QueryError) {
        let kind = reader.option()
        algorithm = reader.name
        guard kind == "flat" || kind == "hnsw" else {
            throw .unsupported("the vector algorithm '\(algorithm)'")
        }
        if kind == "hnsw" { tuning = [("M", .integer(16)), ("ef_construction", .integer(200))] }
        var options = ArgumentReader(try reader.list())
        var missing = ["TYPE", "DIM", "DISTANCE_METRIC"]
        while !options.isAtEnd {
            try readOption(&options)
            missing.removeAll { $0 == options.name }
        }
        if let name = missing.first { throw QueryError("a VECTOR field needs \(name)") }
    }

    private mutating func readOption(_ options: inout ArgumentReader) throws(QueryError) {
        let keyword = options.option()
        let name = options.name == "M" ? "M" : options.name.lowercased()
        switch keyword {
        case "type":
            let type = try options.value()
            if Keyword(type) != "float32" { throw .unsupported("the vector type \(type.shown)") }
        case "dim": dimensions = try options.integer(in: 1...Self.dimensionsMax)
        case "distance_metric":
            guard let given = Metric(rawValue: try options.value().shown.uppercased()) else {
                throw QueryError("DISTANCE_METRIC takes COSINE, L2 or IP")
            }
            metric = given
        case "m", "ef_construction", "ef_runtime", "initial_cap", "block_size":
            tuning.removeAll { $0.name == name }
            tuning.append((name, .integer(Int64(try options.integer(in: 0...1 << 40)))))
        case "epsilon": tuning.append((name, .double(try options.number())))
        default: throw .unsupported("the vector option '\(options.name)'")
        }
    }

    /// Names and values, for `FT.INFO`.
    var description: [Reply] {
        [
            .bulk("algorithm"), .bulk(algorithm), .bulk("data_type"), .bulk("FLOAT32"),
            .bulk("dim"),
            .integer(Int64(dimensions)), .bulk("distance_metric"), .bulk(metric.rawValue),
        ] + tuning.flatMap { [.bulk($0.name), $0.value] }
    }
}
