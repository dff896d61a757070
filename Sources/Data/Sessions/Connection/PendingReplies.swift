internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// The commands of one session whose replies have not been written, in the order of their arrival.
///
/// Commands run side by side, and may be answered in any order; their replies leave in this one.
/// Every request towards a data plane has a sequence number; a command owns one of them, or, when
/// it touches several keys, a run of them for each of its stages.
struct PendingReplies {
    /// What is known of one command's reply.
    enum Progress {
        case waiting
        case ready(Reply)
        /// Answered, but the client has asked not to hear.
        case silent
        case plan(PlanProgress)
    }

    /// A command on several keys: the requests of its present stage.
    final class PlanProgress {
        /// Shorter replies are kept in any case: they may be errors or statuses.
        private static let droppedSizeMin = 1024

        var plan: MultiKeyPlan
        private(set) var replies: [Reply] = []
        private(set) var missing = 0
        private(set) var firstSequence: UInt32 = 0
        /// What the replies of all stages so far take.
        fileprivate(set) var bytes = 0
        /// The requests of this stage, and how many are begun.
        private var requests: [KeyRequest] = []
        private var begun = 0
        /// What the replies of this stage take.
        private var stageBytes = 0
        /// Whether it is to go on in a later pass.
        var isWaiting = false
        private var window = RequestWindow()

        init(_ plan: MultiKeyPlan) { self.plan = plan }

        var hasUnbegun: Bool { begun < requests.count }

        func beginStage(_ requests: [KeyRequest], firstSequence: UInt32) {
            replies = [Reply](repeating: .null, count: requests.count)
            missing = requests.count
            self.firstSequence = firstSequence
            self.requests = requests
            (begun, stageBytes, window) = (0, 0, RequestWindow())
        }

        /// The bound on its requests in flight. A stage that one pass can begin is not paced.
        func inFlightMax(nowNs: UInt64) -> Int {
            guard requests.count > LongCommands.ofCommandMax else {
                return LongCommands.underWayMax
            }
            return min(
                window.size(answered: requests.count - missing, nowNs: nowNs),
                LongCommands.underWayMax)
        }

        /// The next request to be handed over; nil when all are, or so many are not answered yet.
        func beginNext(underWayMax: Int) -> (request: KeyRequest, sequence: UInt32)? {
            guard begun < requests.count, begun + missing - requests.count < underWayMax else {
                return nil
            }
            let next = (requests[begun], firstSequence &+ UInt32(truncatingIfNeeded: begun))
            begun += 1
            return next
        }

        /// Takes the reply to one of them, and returns the bytes that it keeps.
        ///
        /// - Parameter sizeMax: of the stage's replies. An error replaces a read's reply beyond it.
        @discardableResult
        func noteReply(_ reply: Reply, _ sequence: UInt32, sizeMax: Int = .max) -> Int {
            let index = Int(sequence &- firstSequence)
            var (reply, size) = (reply, reply.memorySize)
            if stageBytes + size > sizeMax, size >= Self.droppedSizeMin, requests.count > 1,
                let error = requests[index].operation.substitute(for: reply, sizeMax: sizeMax)
            {
                (reply, size) = (error, error.memorySize)
            }
            replies[index] = reply
            stageBytes += size
            missing -= 1
            return size
        }

        /// Takes all replies of the stage out.
        func endStage() -> [Reply] {
            defer { (replies, requests) = ([], []) }
            return replies
        }
    }

    /// What a command said, for the slow log.
    enum Words {
        case none
        case request(KeyRequest)
        case list([[UInt8]])
        case block([QueuedTransaction.Command])
    }

    private struct Command {
        var sequence: UInt32
        var progress: Progress
        var id: CommandID?
        var words: Words
        var startedNs: UInt64
        /// What it takes, and its reply while that waits for those before.
        var bytes: Int
        /// The reply's part of that; 0 unless it has had to wait.
        var replyBytes = 0
    }

    private var commands: [Command] = []
    private var head = 0
    private(set) var nextSequence: UInt32
    /// What the commands and their replies take.
    private(set) var bytes = 0
    /// The part of that in replies, whole or of a plan's requests.
    private(set) var replyBytes = 0
    /// Which command is being begun.
    var command: CommandID?
    /// Whether the next command waits until all of these are answered.
    var hasBarrier = false

    init(firstSequence: UInt32) { nextSequence = firstSequence }

    var count: Int { commands.count - head }
    var isEmpty: Bool { head == commands.count }
    /// Of the command whose reply is written next.
    var oldestSequence: UInt32? { isEmpty ? nil : commands[head].sequence }

    /// Takes a sequence number for one more request of the command that was appended last, or for
    /// a later stage of any command.
    mutating func takeSequences(_ count: Int) -> UInt32 {
        defer { nextSequence &+= UInt32(truncatingIfNeeded: count) }
        return nextSequence
    }

    /// Appends a command; its sequence number names it.
    mutating func append(
        _ progress: Progress, _ words: Words = .none, bytes size: Int = 0, startedNs: UInt64
    ) -> UInt32 {
        let sequence = takeSequences(1)
        bytes += size
        commands.append(
            Command(
                sequence: sequence, progress: progress, id: command, words: words,
                startedNs: startedNs, bytes: size))
        return sequence
    }

    /// What becomes of a reply.
    enum Completion {
        /// No command has this number, or not any more.
        case notFound
        /// It is the next to be written.
        case isNext
        /// It waits for those before it, and takes `bytes`.
        case waits(bytes: Int)
    }

    /// Sets the reply of a command.
    mutating func complete(_ sequence: UInt32, _ reply: Reply) -> Completion {
        guard let index = index(of: sequence) else { return .notFound }
        switch commands[index].progress {
        case .silent: return .notFound
        case .plan(let progress): forgetReplies(of: progress)
        case .waiting, .ready: break
        }
        commands[index].progress = .ready(reply)
        guard index > head else { return .isNext }
        return .waits(bytes: count(reply, at: index))
    }

    private mutating func count(_ reply: Reply, at index: Int) -> Int {
        let size = reply.memorySize
        commands[index].replyBytes = size
        commands[index].bytes += size
        bytes += size
        replyBytes += size
        return size
    }

    /// Returns whether the next reply is ready and has at least that size. It is then counted as
    /// one that waits.
    mutating func holdNext(sizeMin: Int) -> Bool {
        guard !isEmpty, case .ready(let reply) = commands[head].progress else { return false }
        let size = commands[head].replyBytes
        return (size > 0 ? size : count(reply, at: head)) >= sizeMin
    }

    /// Takes one reply to a request of a plan, and returns its bytes.
    mutating func noteReply(
        _ reply: Reply, _ sequence: UInt32, for progress: PlanProgress, sizeMax: Int
    ) -> Int {
        let size = progress.noteReply(reply, sequence, sizeMax: sizeMax)
        progress.bytes += size
        replyBytes += size
        bytes += size
        return size
    }

    /// Counts a plan's time from now, and forgets the replies of its earlier stages.
    mutating func restart(_ sequence: UInt32, nowNs: UInt64) {
        guard let index = index(of: sequence), case .plan(let progress) = commands[index].progress
        else { return invariant(false, "a plan that has ended was restarted") }
        commands[index].startedNs = nowNs
        forgetReplies(of: progress)
    }

    /// Takes a period that was spent at the client's pace out of all commands' latencies.
    mutating func excludeTime(sinceNs: UInt64, nowNs: UInt64) {
        for index in head..<commands.count {
            commands[index].startedNs = min(nowNs, commands[index].startedNs + nowNs - sinceNs)
        }
    }

    mutating func forgetReplies(of progress: PlanProgress) {
        replyBytes -= progress.bytes
        bytes -= exchange(&progress.bytes, with: 0)
    }

    /// The command that was appended last, unless it is answered.
    var lastCommand: CommandID? { isEmpty ? nil : commands.last?.id }

    /// The commands whose replies are not known yet.
    var unanswered: [CommandID?] {
        commands[head...].filter { if case .ready = $0.progress { false } else { true } }.map(\.id)
    }

    /// The commands on several keys that are under way.
    var plans: [PlanProgress] {
        commands[head...].compactMap { command in
            if case .plan(let progress) = command.progress { progress } else { nil }
        }
    }

    var writingPlans: [PlanProgress] {
        commands[head...].compactMap { command in
            guard case .plan(let progress) = command.progress, let id = command.id else {
                return nil
            }
            return CommandTable.spec(id).flags.contains(.write) ? progress : nil
        }
    }

    func contains(_ sequence: UInt32) -> Bool { index(of: sequence) != nil }

    /// Waits for nothing any more.
    mutating func abandon() {
        commands = []
        (head, bytes, replyBytes) = (0, 0, 0)
    }

    /// Gives back the room that a deep pipeline has left.
    mutating func releaseSpare() {
        if isEmpty, commands.capacity > 0 { abandon() }
    }

    /// The plan whose present stage has the request `sequence`.
    func plan(with sequence: UInt32) -> (command: UInt32, progress: PlanProgress)? {
        for index in head..<commands.count {
            guard case .plan(let progress) = commands[index].progress else { continue }
            let offset = Int(sequence &- progress.firstSequence)
            if offset < progress.replies.count { return (commands[index].sequence, progress) }
        }
        return nil
    }

    /// A reply whose turn it is.
    struct Ready {
        let reply: Reply
        let command: CommandID?
        let words: Words
        let startedNs: UInt64
        /// No command is left.
        let isLast: Bool
    }

    /// Removes the first command if its reply is known, and returns the reply.
    mutating func popReady() -> Ready? {
        guard head < commands.count, case .ready = commands[head].progress,
            case .ready(let reply) = exchange(&commands[head].progress, with: .silent)
        else { return nil }
        let command = commands[head].id
        // Taken, not copied: to count references costs more than all the rest.
        var words = Words.none
        swap(&words, &commands[head].words)
        let startedNs = commands[head].startedNs
        bytes -= commands[head].bytes
        replyBytes -= commands[head].replyBytes
        head += 1
        if head == commands.count {
            commands.removeAll(keepingCapacity: commands.count <= 4096)
            head = 0
        } else if head >= 1024 {
            commands.removeSubrange(0..<head)
            head = 0
        }
        return Ready(
            reply: reply, command: command, words: words, startedNs: startedNs, isLast: isEmpty)
    }

    /// Commands are sorted by sequence, numbers wrap around.
    private func index(of sequence: UInt32) -> Int? {
        guard head < commands.count else { return nil }
        let base = commands[head].sequence
        let wanted = sequence &- base
        // Commands on one key take one number each: then it tells the place.
        let likely = head + Int(wanted)
        if likely < commands.count, commands[likely].sequence == sequence { return likely }
        var low = head
        var high = commands.count
        while low < high {
            let middle = (low + high) / 2
            if commands[middle].sequence &- base < wanted {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low < commands.count && commands[low].sequence == sequence ? low : nil
    }
}
