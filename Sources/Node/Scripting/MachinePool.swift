/// The idle machines of one engine, which keep the code that they have compiled.
final class MachinePool {
    /// A machine's heap does not shrink. Discarding large ones also bounds their compiled code.
    private static let machineBytesMax = 4 << 20
    /// Room for about a hundred fresh machines.
    private static let bytesMax = 16 << 20

    private var idle: [Machine] = []
    private(set) var footprint = 0

    func take() -> Machine? {
        guard let machine = idle.popLast() else { return Machine() }
        footprint -= machine.footprint
        return machine
    }

    /// Takes a machine whose job has finished.
    func recycle(_ machine: Machine) {
        let size = machine.footprint
        guard size <= Self.machineBytesMax, footprint + size <= Self.bytesMax else { return }
        footprint += size
        idle.append(machine)
    }

    func removeAll() {
        idle.removeAll()
        footprint = 0
    }
}
