internal import MartletEssentials
internal import MartletKernels
internal import MartletRESP

/// The options of a `VECTOR` field. Search is exact, so those of an algorithm are only reported.
public struct VectorFormat: Sendable {
    enum Metric: String, CaseIterable {
        case cosine = "COSINE"
        case euclidean = "L2"
        case innerProduct = "IP"
    }

    /// How clients write a dimension. The narrower ones are stored and compared as `float32`.
    enum Element: String {
        case float16 = "FLOAT16"
        case bfloat16 = "BFLOAT16"
        case float32 = "FLOAT32"
        case float64 = "FLOAT64"

        var size: Int { self == .float64 ? 8 : self == .float32 ? 4 : 2 }

        func float(bits: UInt64) -> Float {
            switch self {
            case .float16: Float(Float16(bitPattern: UInt16(bits)))
            case .bfloat16: Float(bitPattern: UInt32(bits) << 16)
            case .float32: Float(bitPattern: UInt32(bits))
            case .float64: Float(Double(bitPattern: bits))
            }
        }

        /// The nearest that the type has, or its largest.
        func rounded(_ value: Float) -> Float {
            switch self {
            case .float32, .float64: return value
            case .float16: return Float(Float16(min(max(value, -65_504), 65_504)))
            case .bfloat16:
                let bits = value.bitPattern
                let nearest = float(bits: UInt64((bits + 0x7FFF + (bits >> 16 & 1)) >> 16))
                return nearest.isFinite ? nearest : float(bits: UInt64(bits >> 16))
            }
        }
    }

    static let dimensionsMax = 4096

    private(set) var dimensions = 0
    private(set) var metric = Metric.cosine
    private(set) var element = Element.float32
    /// False in the records of the first two formats, which round `float64` to `float32`.
    var isExact: Bool
    private let algorithm: String
    private var tuning: [(name: String, value: Reply)] = []

    /// The bytes of one vector, as clients write it.
    var size: Int { element.size * dimensions }

    /// Whether its floats have 64 bits, and not 32.
    var isWide: Bool { element == .float64 && isExact }

    /// What queries compare.
    var exact: VectorFormat {
        var format = self
        format.isExact = true
        return format
    }

    /// A client's vector as an index has it. Nil if it has another size, or is not finite.
    func floats(in bytes: [UInt8]) -> [UInt8]? {
        guard bytes.count == size else { return nil }
        if isWide { return WideVector.isFinite(bytes.span) ? bytes : nil }
        var floats = element == .float32 ? bytes : []
        for start in stride(from: floats.count, to: size, by: element.size) {
            let bits = bytes[start..<start + element.size].reversed().reduce(UInt64(0)) {
                $0 << 8 | UInt64($1)
            }
            floats.appendLittleEndian(element.float(bits: bits).bitPattern)
        }
        let isValid = isFinite(floats.span)
        return isValid ? floats : nil
    }

    init(from reader: inout ArgumentReader, isExact: Bool) throws(QueryError) {
        self.isExact = isExact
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
            let type = try options.value().shown
            guard let given = Element(rawValue: type.uppercased()) else {
                throw .unsupported("the vector type \(type)")
            }
            element = given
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
            .bulk("algorithm"), .bulk(algorithm), .bulk("data_type"), .bulk(element.rawValue),
            .bulk("dim"),
            .integer(Int64(dimensions)), .bulk("distance_metric"), .bulk(metric.rawValue),
        ] + tuning.flatMap { [.bulk($0.name), $0.value] }
    }
}
