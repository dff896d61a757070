import MartletEssentials
import MartletPlacement
import MartletRecords
import Testing

@Suite struct KeyTableTests {
    @Test func `it agrees with a dictionary when positions collide and wrap around`() {
        var (table, model, random) = (KeyTable<Int>(), [ObjectKey: Int](), SeededRandom(seed: 1))
        for step in 0..<5000 {
            let number = UInt8.random(in: 0..<90, using: &random)
            let key = ObjectKey(
                position: Position(rawValue: UInt64(number / 3) &- 10), bytes: [number])
            if let index = table.index(of: key) {
                #expect(table.remove(at: index) == model.removeValue(forKey: key))
            } else {
                #expect(model.updateValue(step, forKey: key) == nil)
                table.insert(step, for: key)
            }
        }
        #expect(Dictionary(uniqueKeysWithValues: zip(table.keys, table.values)) == model)
    }
}
