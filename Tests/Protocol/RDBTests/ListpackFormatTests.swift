import MartletObjects
import MartletRDB
import Testing

@Suite struct ListpackFormatTests {
    @Test(arguments: [16_377, 16_378, 16_379, 2_097_146])
    func `exactly the streams whose files differ are reported`(size: Int) {
        let entry = StreamEntry(
            id: StreamID(ms: 1, sequence: 0), fields: [[1], Array(repeating: 1, count: size)])
        let value = Value.stream(StreamValue(entries: [entry]))
        let sizes = [ListpackFormat.old, .new].map { format in
            var writer = RDBWriter(version: .redis5, listpacks: format)
            writer.append(key: [1], value: value, deadlineMs: nil)
            return writer.finish().count
        }
        let differs = size.isMultiple(of: 2)
        #expect(sizes[0] - sizes[1] == (differs ? 1 : 0))
        #expect(ListpackFormat.matters(for: value) == differs)
    }
}
