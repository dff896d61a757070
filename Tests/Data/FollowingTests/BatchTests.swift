import MartletFollowing
import Testing

@Suite struct BatchTests {
    /// A step for each character, which is a boundary if that is a bar.
    private func steps(_ shape: String) -> [Batch.Step] {
        shape.enumerated().map {
            Batch.Step(
                words("INCR n"), then: .init(.stream, offset: $0 + 1), endOffset: $0 + 1,
                isBoundary: $1 == "|")
        }
    }

    @Test func `a transaction that has not ended stays in the queue`() {
        var queue = BatchQueue(sizeMax: 1 << 20)
        for step in steps("|..|..") { queue.add(step) }
        #expect(queue.take().position.offset == 4)
        #expect(!queue.hasBoundary && !queue.isEmpty && !queue.isFull)
    }

    @Test func `a transaction is divided only if it does not fit by itself`() {
        var (queue, ends) = (BatchQueue(sizeMax: 450), [Int]())
        for step in steps(".|..|.......|") {
            queue.add(step)
            while queue.isFull { ends.append(queue.take().position.offset) }
        }
        #expect(ends + [queue.take().position.offset] == [2, 5, 9, 13])
    }

    @Test func `a batch is halved between transactions`() {
        #expect(Batch(steps("|....|")).halves(anywhere: true)?.0.position.offset == 1)
        #expect(Batch(steps("...|")).halves(anywhere: false) == nil)
        #expect(Batch(steps("...|")).halves(anywhere: true)?.0.position.offset == 2)
        #expect(Batch(steps("|")).halves(anywhere: true) == nil)
    }

    @Test func `the goal grows with fast full batches, and shrinks with slow ones`() {
        var goal = BatchGoal()
        goal.note(stepCount: 10, ms: 1)
        #expect(goal.count == 256)
        for _ in 0..<9 { goal.note(stepCount: goal.count, ms: 100) }
        #expect(goal.count == 8192)
        goal.note(stepCount: 1000, ms: 20_000)
        #expect(goal.count == 500)
        goal.note(stepCount: 1, ms: 20_000)
        #expect(goal.count == 32)
    }

    @Test func `a hold cuts a batch at its offset`() {
        #expect([0, 2, 9].map(Batch(steps("|||")).countOfSteps) == [0, 2, 3])
    }

    @Test func `each batch selects its own databases`() {
        let end = Checkpoint.Position(.stream)
        let batch = Batch([
            .init(words("DEL a"), in: 3, then: end), .init(then: end),
            .init(words("DEL b"), in: 3, then: end), .init(words("INCR c"), then: end),
        ])
        #expect(batch.arguments == words("2 SELECT 3 2 DEL a 2 DEL b 2 SELECT 0 2 INCR c"))
        #expect(batch.barrier.arguments.suffix(3) == words("2 EXISTS c")[...])
    }
}
