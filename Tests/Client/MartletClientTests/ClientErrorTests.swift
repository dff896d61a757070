import MartletRESP
import Testing

@testable import MartletClient

@Suite struct ClientErrorTests {
    private func judge(_ text: String, isRead: Bool = false) -> ClientError {
        ClientError(node: text, isRead: isRead)
    }

    @Test(arguments: [
        "NOQUORUM 1 of 2 replicas can be reached", "NOQUORUM 0 of 1 primaries can be reached",
        "NOQUORUM no primary of the key answered, and no hint tells of it",
        "OVERLOADED 65536 requests are under way on this shard",
        "CLOCK this node's clock is 3600 s ahead of the cluster's: it does not coordinate",
        "DISKFULL the disk is nearly full: reads and deletes go on, writes wait",
        "TRYAGAIN members are changing; writes are held for a moment",
    ])
    func `a write that was refused may be sent again`(text: String) {
        #expect(judge(text).outcome == .notDone)
        #expect(judge(text).isRetryable)
    }

    @Test(arguments: [
        "NOQUORUM 1 of 2 replicas answered in 1000 ms",
        "NOQUORUM the write was made, beside something that could not be removed",
        "NOQUORUM the command was carried out in part: 1 of 2 replicas can be reached",
        "ERR the command was carried out in part: OVERLOADED too many keys wait for the disk",
        "OVERLOADED the disk lags: the answer could not be stored in time",
        "DISKFULL the disk is full: the answer could not be stored in time",
        "TRYAGAIN keys were moved or flushed while the command ran",
        "CLUSTERDOWN another cluster has taken this one's place", "NEWCODE never heard of", "",
    ])
    func `a write that may have been made is never repeated, a read is`(text: String) {
        #expect(judge(text).outcome == .unknown)
        #expect(!judge(text).isRetryable)
        #expect(judge(text, isRead: true).outcome == .notDone)
    }

    @Test(arguments: ["ERR syntax error", "NOAUTH Authentication required.", "WRONGPASS invalid"])
    func `what is wrong stays wrong`(text: String) {
        #expect(judge(text).outcome == .notDone)
        #expect(!judge(text).isRetryable)
        #expect(!judge(text, isRead: true).isRetryable)
    }

    @Test func `the code and the rest are told apart`() {
        #expect(judge("NOQUORUM 1 of 2").code == .noQuorum)
        #expect(judge("NOQUORUM 1 of 2").message == "1 of 2")
        #expect("\(judge("BUSYKEY there"))" == "BUSYKEY there")
    }

    @Test func `the token decides, and is no part of the message`() {
        #expect(
            judge("TRYAGAIN why [outcome=not-done]")
                == ClientError(.tryAgain, "why", .notDone, isRetryable: true))
        #expect(judge("CLOCK why [outcome=unknown]") == ClientError(.clock, "why", .unknown))
        #expect(judge("ERR why [outcome=done]") == ClientError(.invalid, "why", .done))
        let partly = judge(ErrorLine("ERR", .partlyDone, "why").text)
        #expect(partly.isPartlyDone && partly.outcome == .unknown && !partly.isRetryable)
    }
}
