/// A value for each ordered pair of nodes. Every message needs several lookups, so there is no
/// hashing.
struct WayTable<Value> {
    private let initial: Value
    private var values: [Value] = []

    init(initial: Value) { self.initial = initial }

    subscript(way: Network.Way) -> Value {
        get {
            let index = Self.index(of: way)
            return index < values.count ? values[index] : initial
        }
        set {
            let index = Self.index(of: way)
            while values.count <= index { values.append(initial) }
            values[index] = newValue
        }
    }

    mutating func reset() { values.removeAll(keepingCapacity: true) }

    /// Szudzik's pairing function: an index does not depend on the number of nodes.
    private static func index(of way: Network.Way) -> Int {
        way.from < way.to ? way.to * way.to + way.from : way.from * way.from + way.from + way.to
    }
}
