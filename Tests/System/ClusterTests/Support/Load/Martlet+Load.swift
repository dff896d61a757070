import Dispatch
import MartletClient
import MartletRESP
import Synchronization

/// Scenarios block the threads that tasks would run on.
private final class OwnExecutor: TaskExecutor {
    static let shared = OwnExecutor()
    private let queue = DispatchQueue(label: "load")

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        queue.async { unsafe job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

private final class AnswerBox: Sendable {
    let answer = Mutex(LoadAnswer.refused("no answer yet"))
    let done = DispatchSemaphore(value: 0)
}

extension Martlet {
    /// Makes a call of a load, from its thread.
    func callAndWait(_ words: [[UInt8]]) -> LoadAnswer {
        let box = AnswerBox()
        Task(executorPreference: OwnExecutor.shared) {
            let answer = await answer(to: words)
            box.answer.withLock { $0 = answer }
            box.done.signal()
        }
        box.done.wait()
        return box.answer.withLock { $0 }
    }

    private func answer(to words: [[UInt8]]) async -> LoadAnswer {
        let isRead = ["GET", "DGET"].contains(String(decoding: words[0], as: UTF8.self))
        do {
            return .reply(try await command(words: words, on: Key(words[1]), isRead: isRead).reply)
        } catch let error as ClientError where error.outcome == .unknown {
            return .unknown("outcome unknown: \(error)")
        } catch {
            return .refused("\(error)")
        }
    }
}

extension Response {
    fileprivate var reply: Reply {
        switch self {
        case .null: .null
        case .integer(let value): .integer(value)
        case .bytes(let bytes): .bulk(bytes)
        case .array(let items): .array(items.map(\.reply))
        case .double, .boolean, .map, .error: .error("\(self)")
        }
    }
}
