import Testing

@testable import MartletServer

@Suite struct JoinRefusalTests {
    @Test func `a join is retried a few times while a member is silent, and for nothing else`() {
        var refusals = Joining.Refusals()
        let silent = "node 2 did not answer: a change that moves partitions needs all members"
        let reasons = ["its 'cluster-secret' is another one"] + Array(repeating: silent, count: 5)
        let retried = reasons.map { refusals.shouldRetry($0) }
        #expect(retried == [false, true, true, true, true, false])
    }
}
