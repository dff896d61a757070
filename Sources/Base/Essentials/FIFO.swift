/// A queue over one array: both ends cost O(1) amortised, and a drained queue keeps its memory.
///
/// Popping moves a head index, and the array is compacted once most of it is behind the head. What
/// is urgent goes to the front, where room is made for half as many as there are.
///
/// Inlinable: in another module an operation costs some 400 instructions more without that, most
/// of them to look up the element's type.
public struct FIFO<Element> {
    @usableFromInline var elements: [Element?] = []
    @usableFromInline var head = 0

    @inlinable
    public init() {}

    @inlinable public var count: Int { elements.count - head }
    @inlinable public var isEmpty: Bool { head == elements.count }
    @inlinable public var first: Element? { isEmpty ? nil : elements[head] }

    @inlinable
    public mutating func append(_ element: Element) { elements.append(element) }

    @inlinable
    public mutating func append(contentsOf more: some Sequence<Element>) {
        for element in more { elements.append(element) }
    }

    @inlinable
    public mutating func prepend(_ element: Element) {
        if head == 0 {
            head = max(8, elements.count / 2)
            elements.insert(contentsOf: repeatElement(nil, count: head), at: 0)
        }
        head -= 1
        elements[head] = element
    }

    @inlinable
    public mutating func popFirst() -> Element? {
        guard !isEmpty else { return nil }
        let element = elements[head]
        elements[head] = nil
        head += 1
        if head == elements.count {
            elements.removeAll(keepingCapacity: true)
            head = 0
        } else if head > 32, head > elements.count / 4 * 3 {
            elements.removeFirst(head)
            head = 0
        }
        return element
    }

    /// Changes the newest element in place; nothing happens to an empty queue.
    @inlinable
    public mutating func withLast<Result>(_ body: (inout Element) -> Result) -> Result? {
        guard !isEmpty, var last = elements[elements.count - 1] else { return nil }
        elements[elements.count - 1] = nil
        defer { elements[elements.count - 1] = last }
        return body(&last)
    }
}

extension FIFO: Sendable where Element: Sendable {}
