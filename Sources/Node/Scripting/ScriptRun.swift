internal import MartletCLua
internal import MartletEssentials
internal import MartletRESP
internal import MartletScriptInterface

/// A script or a function that runs in Lua.
///
/// Confined to the thread that first resumes it.
final class ScriptRun: ScriptCoroutine {

    private enum State {
        case running
        case awaitingReply(isPermission: Bool)
        case readingResult
        case ended
    }

    private static let lacksResources = "ERR Script aborted: the system is out of resources"

    private let pool: MachinePool
    /// Nil after the end, or if none could be created.
    private var machine: Machine?
    private var state = State.running
    private var reader = ResultReader()

    init(machine: Machine?, pool: MachinePool) {
        self.machine = machine
        self.pool = pool
    }

    /// The bytes that the run holds.
    var footprint: Int { machine?.footprint ?? 0 }

    /// Runs until the next step.
    ///
    /// - Precondition: The run has not ended, and `reply` is given if the last step asked for one.
    func resume(with reply: Reply?) -> ScriptStep {
        switch state {
        case .ended: invariant(false, "a script was resumed after its end")
        case .awaitingReply(let isPermission):
            invariant(reply != nil, "a script was resumed without the reply that it awaits")
            if let reply { deliver(reply, isPermission: isPermission) }
        case .readingResult: return readResult()
        case .running: break
        }
        guard let machine else { return abort(Self.lacksResources) }
        state = .running
        switch machine.resume() {
        case .call:
            state = .awaitingReply(isPermission: false)
            return .call(command(of: machine))
        case .check_permission:
            state = .awaitingReply(isPermission: true)
            return .checkPermission(command(of: machine))
        case .log:
            let level = ScriptStep.LogLevel(rawValue: machine.nextToken().value) ?? .warning
            return .log(level, String(decoding: machine.nextToken().bytes, as: UTF8.self))
        case .yielded: return .yielded
        case .finished:
            state = .readingResult
            return readResult()
        case .memory_exceeded:
            return abort("ERR Script aborted: it exceeded the memory limit")
        case .reply_exceeded:
            return abort("ERR Script aborted: its reply exceeded the size limit")
        case .failed: return abort(Self.lacksResources)
        }
    }

    /// The script sees what a client of its protocol version would.
    private func deliver(_ reply: Reply, isPermission: Bool) {
        guard let machine else { return }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(64)
        ReplyEncoder(version: isPermission || machine.usesRESP3 ? .three : .two)
            .encode(reply, into: &bytes)
        machine.addInput(bytes)
    }

    private func command(of machine: Machine) -> [[UInt8]] {
        (0..<machine.nextToken().value).map { _ in
            let (tag, bits, bytes) = machine.nextToken()
            guard tag == .double else { return bytes }
            // Adding zero turns -0 into 0.
            return Array((Double(bitPattern: UInt64(bitPattern: bits)) + 0).replyText.utf8)
        }
    }

    private func readResult() -> ScriptStep {
        guard let machine, let result = reader.readPortion(from: machine) else { return .yielded }
        pool.recycle(machine)
        self.machine = nil
        state = .ended
        return .finished(result)
    }

    private func abort(_ message: String) -> ScriptStep {
        machine = nil
        state = .ended
        return .aborted(.error(message))
    }
}
