/// Moments at which something is to be looked at again, the next one first: a binary heap.
///
/// Nothing is taken out before its time: whoever is woken sees for himself whether there is still
/// something to do.
struct Alarms<Subject: Sendable>: Sendable {
    private struct Alarm {
        let atNs: UInt64
        let subject: Subject
    }

    private var heap: [Alarm] = []

    var count: Int { heap.count }
    var nextNs: UInt64? { heap.first?.atNs }

    mutating func set(_ subject: Subject, atNs: UInt64) {
        heap.append(Alarm(atNs: atNs, subject: subject))
        var place = heap.count - 1
        while place > 0, heap[place].atNs < heap[(place - 1) / 2].atNs {
            heap.swapAt(place, (place - 1) / 2)
            place = (place - 1) / 2
        }
    }

    /// Takes out the next one whose time has come.
    mutating func popDue(nowNs: UInt64) -> Subject? {
        guard let first = heap.first, first.atNs <= nowNs else { return nil }
        let last = heap.removeLast()
        if !heap.isEmpty {
            heap[0] = last
            sink()
        }
        return first.subject
    }

    /// Forgets those that nobody needs any more.
    mutating func removeAll(where isNeedless: (Subject) -> Bool) {
        let rest = heap.filter { !isNeedless($0.subject) }
        heap = []
        for alarm in rest { set(alarm.subject, atNs: alarm.atNs) }
    }

    private mutating func sink() {
        var place = 0
        while true {
            var least = place
            for child in [2 * place + 1, 2 * place + 2]
            where child < heap.count && heap[child].atNs < heap[least].atNs {
                least = child
            }
            guard least != place else { return }
            heap.swapAt(place, least)
            place = least
        }
    }
}
