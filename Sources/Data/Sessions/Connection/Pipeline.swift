internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRecords

/// A connection's single-key commands that wait for their turn, and how they are divided into
/// *bursts*.
///
/// Each burst starts when the one before it has ended, so commands take effect in the order sent.
/// Within a burst:
///
/// | Its commands      | Their order is kept by                                      |
/// |-------------------|-------------------------------------------------------------|
/// | use one key       | that key's queue                                            |
/// | only read         | each value having been there since the burst began          |
/// | are anything else | a transaction                                               |
struct Pipeline {
    enum Role {
        /// It keeps its order only among the commands on its key.
        case unordered
        /// It can be an `OptimisticRead`.
        case read
        /// It can be a part of a transaction.
        case part
        /// It shares a burst only with commands on its key.
        case solitary
    }
    struct Command {
        /// See `PendingReplies`.
        let sequence: UInt32
        let request: Request
        var role: Role
    }
    enum Burst {
        /// Each is submitted by itself.
        case direct(ArraySlice<Command>)
        case reads(ArraySlice<Command>)
        case transaction(ArraySlice<Command>)
    }
    private static let commandsMax = 256
    private static let bytesMax = TransactionGroup.bytesMax
    /// Two bursts in sequence take no more round trips than a transaction, and cost less.
    private static let transactionRunsMin = 3
    /// In a transaction each read needs an intent, so more than these get their own burst.
    private static let joinedReadsMax = 8
    private var waiting: ArraySlice<Command> = []
    /// The first and the last command of the burst in flight, unless that is unordered.
    private var running: (first: UInt32, last: UInt32)?
    @inline(__always) var isRunning: Bool { running != nil }
    @inline(__always) var isActive: Bool { running != nil || !waiting.isEmpty }
    @inline(__always) var nextSequence: UInt32? {
        waiting.isEmpty ? nil : waiting[waiting.startIndex].sequence
    }
    mutating func append(_ command: consuming Command) { waiting.append(command) }
    /// Notes a command that is submitted without waiting here.
    @inline(__always)
    mutating func noteStart(of sequence: UInt32) { running = (sequence, sequence) }
    /// Returns whether the command belongs to the burst in flight.
    @inline(__always)
    mutating func noteReply(to sequence: UInt32) -> Bool {
        guard let (first, last) = running, sequence &- first <= last &- first else { return false }
        if sequence == last { running = nil }
        return true
    }
    /// Takes back the last commands of the burst in flight, which have had no effect.
    mutating func putBack(_ commands: [Command]) {
        waiting = ArraySlice(commands + waiting)
        running = nil
    }
    mutating func removeAll() -> [UInt32] { exchange(&waiting, with: []).map(\.sequence) }
    /// Nobody is left to see their replies.
    mutating func removeReads() { waiting.removeAll { $0.request.operation.kind == .read } }
    mutating func takeBurst(countMax: Int) -> Burst {
        invariant(!waiting.isEmpty, "a burst has no command")
        let start = waiting.startIndex
        let limit = min(waiting.endIndex, start + min(countMax, Self.commandsMax))
        let first = run(from: start, limit: limit)
        var (end, runCount, bytes, next) = (start, 0, 0, first)
        while mayJoinTransaction(end..<next.end, areReads: next.areReads, &bytes) {
            (end, runCount) = (next.end, runCount + 1)
            guard end < limit else { break }
            next = run(from: end, limit: limit)
        }
        let isTransaction = runCount >= Self.transactionRunsMin
        let commands = waiting[start..<(isTransaction ? end : first.end)]
        waiting = commands.endIndex == waiting.endIndex ? [] : waiting[commands.endIndex...]
        if commands[start].role != .unordered {
            running = (commands[start].sequence, commands[commands.endIndex - 1].sequence)
        }
        return isTransaction
            ? .transaction(commands) : first.areReads ? .reads(commands) : .direct(commands)
    }
    /// The commands from `start` on that need no transaction: unordered ones, those on one key, or
    /// reads of several.
    private func run(from start: Int, limit: Int) -> (end: Int, areReads: Bool) {
        func end(while matches: (Int) -> Bool) -> Int {
            (start + 1..<limit).first { !matches($0) } ?? limit
        }
        guard waiting[start].role != .unordered else {
            return (end { waiting[$0].role == .unordered }, false)
        }
        let key = waiting[start].request.key
        let ofKey = end { waiting[$0].role != .unordered && waiting[$0].request.key == key }
        let ofReads = waiting[start].role == .read ? end { waiting[$0].role == .read } : start
        return (max(ofKey, ofReads), ofReads > ofKey)
    }
    private func mayJoinTransaction(_ run: Range<Int>, areReads: Bool, _ bytes: inout Int) -> Bool {
        for index in run {
            guard waiting[index].role == .read || waiting[index].role == .part else { return false }
            bytes += waiting[index].request.operation.payloadSize
        }
        return bytes <= Self.bytesMax && !(areReads && run.count > Self.joinedReadsMax)
    }
}
