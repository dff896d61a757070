/// Items by the time at which they are due. Made for few distinct times.
///
/// Nothing is removed early: the owner recognizes a stale item by its time.
struct Timetable<Item: Sendable>: Sendable {
    /// Ascending.
    private var slots: [(ns: UInt64, items: [Item])] = []

    mutating func add(_ item: Item, atNs ns: UInt64) {
        let index = slots.firstIndex { $0.ns >= ns } ?? slots.count
        if index == slots.count || slots[index].ns != ns { slots.insert((ns, []), at: index) }
        slots[index].items.append(item)
    }

    /// Removes the first slot if it is due.
    mutating func takeDue(nowNs: UInt64) -> (ns: UInt64, items: [Item])? {
        slots.first?.ns ?? .max <= nowNs ? slots.removeFirst() : nil
    }
}
