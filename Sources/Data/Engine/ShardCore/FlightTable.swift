internal import MartletEssentials

/// The kind of request that a response or timeout belongs to: part of its ID.
enum FlightKind: UInt64, Sendable {
    case read = 0
    case write = 1
    case forward = 2
    case handoff = 3
    case intent = 4

    init?(of id: UInt64) { self.init(rawValue: id >> 32 & 15) }

    /// An ID that no `FlightTable` holds, so that its response is dropped like a late one.
    func unusedID(_ serial: UInt64) -> UInt64 { serial << 36 | rawValue << 32 | 0x7FFF_FFFF }
}

/// What a `FlightTable` holds.
protocol InFlight: Sendable {}

extension InFlight {
    /// Optional chaining on a method updates in place; binding would move the value out and back.
    mutating func update<Result>(_ body: (inout Self) -> Result) -> Result {
        body(&self)
    }
}

/// Work in flight, by an ID that is not reused.
///
/// The ID is a use count (28 bits), the kind (4) and a table index (32). The use count makes a late
/// response find nothing instead of another request.
struct FlightTable<Flight: InFlight>: Sendable {
    private struct Row {
        var uses: UInt64 = 0
        /// Whether it has a flight. Comparing that with nil would copy it.
        var isUsed = false
        var flight: Flight?
    }

    private static var usesMax: UInt64 { 1 << 28 - 1 }

    private let kind: FlightKind
    private var places: [Row] = []
    private var free: [UInt32] = []
    private(set) var count = 0

    /// - Parameter kind: matters only for IDs that are sent to peers.
    init(_ kind: FlightKind = .read) { self.kind = kind }

    @inline(__always)
    mutating func insert(_ flight: consuming Flight) -> UInt64 {
        count += 1
        let index: Int
        if let reused = free.popLast() {
            index = Int(reused)
            invariant(!places[index].isUsed, "the flight table reused an occupied row")
        } else {
            index = places.count
            places.append(Row())
        }
        // ID zero is reserved for messages that need no response.
        let uses = places[index].uses
        places[index].uses = uses == Self.usesMax ? 1 : uses + 1
        places[index].flight = consume flight
        places[index].isUsed = true
        return id(of: index)
    }

    /// Nil if the request has ended.
    subscript(id: UInt64) -> Flight? {
        holds(id) ? places[Int(UInt32(truncatingIfNeeded: id))].flight : nil
    }

    /// A request that has not ended. Unlike `update`, it lets a value be moved into the request.
    subscript(existing id: UInt64) -> Flight {
        get {
            guard let flight = self[id] else { fatalError("the request has ended") }
            return flight
        }
        @inline(__always) _modify {
            let index = Int(UInt32(truncatingIfNeeded: id))
            guard holds(id), var flight = places[index].flight.take() else {
                fatalError("the request has ended")
            }
            defer { places[index].flight = flight }
            yield &flight
        }
    }

    func holds(_ id: UInt64) -> Bool {
        let index = Int(UInt32(truncatingIfNeeded: id))
        return index < places.count && self.id(of: index) == id && places[index].isUsed
    }

    /// Reads a request without retaining its parts. Only `update` also avoids moving it.
    func look<Result>(_ id: UInt64, _ body: (Flight?) -> Result) -> Result {
        guard holds(id) else { return body(nil) }
        return body(places[Int(UInt32(truncatingIfNeeded: id))].flight)
    }

    /// Updates a request in place; nil if it has ended.
    mutating func update<Result>(_ id: UInt64, _ body: (inout Flight) -> Result) -> Result? {
        guard holds(id) else { return nil }
        return places[Int(UInt32(truncatingIfNeeded: id))].flight?.update(body)
    }

    @inline(__always)
    mutating func remove(_ id: UInt64) -> Flight? {
        guard holds(id) else { return nil }
        let index = Int(UInt32(truncatingIfNeeded: id))
        count -= 1
        free.append(UInt32(index))
        places[index].isUsed = false
        return places[index].flight.take()
    }

    /// The minimum of `value`; .max if the table is empty. Takes linear time.
    func least(_ value: (Flight) -> UInt64) -> UInt64 {
        places.reduce(.max) { least, place in min(least, place.flight.map(value) ?? .max) }
    }

    /// In table order.
    var ids: [UInt64] {
        places.indices.lazy.filter { places[$0].isUsed }.map { id(of: $0) }
    }

    private func id(of index: Int) -> UInt64 {
        places[index].uses << 36 | kind.rawValue << 32 | UInt64(index)
    }
}
