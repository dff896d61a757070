import Testing

@testable import MartletServer

@Suite struct DescriptorsTests {
    @Test(arguments: [64, 256, 1024, 4096, 12_048, 1_000_000])
    func `clients leave half of few, and enough of many`(limit: Int) {
        let shares = Descriptors.Shares(limit: limit, clients: 10_000)
        #expect(shares.clients + shares.tableFiles + shares.others <= limit)
        #expect(shares.clients >= limit / 2)
        #expect(shares.tableFiles >= min(limit / 4, 1024))
        #expect(shares.others >= min(limit / 4, 1024))
    }

    @Test(arguments: [(12_048, 1024), (16_384, 4096), (1 << 20, 1 << 18)])
    func `table files get what the clients do not need`(limit: Int, files: Int) {
        let shares = Descriptors.Shares(limit: limit, clients: 10_000)
        #expect(shares.tableFiles == files && shares.clients >= 10_000)
    }
}
