import Testing

@testable import MartletEssentials

@Suite struct FIFOTests {
    @Test(arguments: 0..<20) func `agrees with an array`(seed: Int) {
        var random = SeededRandom(seed: UInt64(seed))
        var queue = FIFO<Int>()
        var model: [Int] = []
        for number in 0..<2_000 {
            switch random.next() % 100 {
            case ..<40:
                queue.append(number)
                model.append(number)
            case ..<52:
                queue.prepend(number)
                model.insert(number, at: 0)
            default:
                #expect(queue.popFirst() == (model.isEmpty ? nil : model.removeFirst()))
            }
            queue.withLast { $0 += 1 }
            if !model.isEmpty { model[model.count - 1] += 1 }
            #expect(queue.first == model.first)
            #expect(queue.count == model.count)
        }
    }
}
