internal import MartletCausality
internal import MartletEssentials

/// Loads that bring a string's memory into the processor's cache. The results mean nothing. They
/// are mutating so that the object is read in place: counting a reference would wait for each load.
extension Object {
    /// Reads the object's own memory.
    public mutating func readFields() -> Int {
        (context.entries.isEmpty ? 0 : 1) &+ (entries.isEmpty ? 0 : 2)
            &+ (collections == nil ? 0 : 4)
    }

    /// Reads both ends of the buffers that it points to.
    public mutating func readBuffers() -> Int {
        var sum = Int(truncatingIfNeeded: context.entries.last?.counter ?? 0)
        entries.forEach { entry in
            if case .register(let bytes) = entry.content { sum &+= Int(bytes.last ?? 0) }
        }
        return sum
    }
}
