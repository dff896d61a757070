import MartletPlatform
import Testing

@testable import martletctl

@Suite struct TransferTests {
    private func run(
        _ arguments: String..., reply: String, status: Int = 200
    ) -> (outcome: Program.Outcome, request: String) {
        let node = FakeNode([FakeNode.reply(reply, status: status)])
        let outcome = withExtendedLifetime(node) {
            Program.run(["--admin", node.address.description] + arguments, password: nil)
        }
        return (outcome, node.requests.first ?? "")
    }

    private static let report = """
        {"epoch":9,"moving":true,"left":109,"nodes":[\
        {"number":1,"client_address":"x:1","leaving":false,"vnodes":64,"vnodes_wanted":48,\
        "vnodes_to_get":0,"vnodes_to_give":16},\
        {"number":2,"client_address":"x:2","leaving":true,"vnodes":10,"vnodes_wanted":0,\
        "vnodes_to_get":0,"vnodes_to_give":10},\
        {"number":4,"client_address":"x:4","leaving":false,"vnodes":83,"vnodes_wanted":192,\
        "vnodes_to_get":109,"vnodes_to_give":0}],"under_way":[\
        {"partition":7,"from":2,"to":4,"stage":"filling","waits_for":[]},\
        {"partition":8,"from":1,"to":4,"stage":"serving","waits_for":[3,5]},\
        {"partition":9,"from":2,"to":4,"stage":"filling","waits_for":[3]},\
        {"partition":10,"from":2,"to":4,"stage":"announced","waits_for":[]},\
        {"partition":11,"from":null,"to":4,"stage":"filling","waits_for":[]}]}
        """

    private static let described = """
        Rebalancing: 109 vnodes left to copy

        node  clients  vnodes  target  incoming  outgoing
           1  x:1          64      48         0        16
           2  x:2          10       0         0        10  leaving
           4  x:4          83     192       109         0

        Active transfers:
        from  to  partitions  stage        blocked by
           -   4           1  catching up
           1   4           1  switching    nodes 3, 5 cannot be reached
           2   4           1  announced
           2   4           2  catching up  node 3 cannot be reached

        """

    private static let stillness = #"{"epoch":9,"moving":false,"left":0,"nodes":[],"under_way":[]}"#

    @Test func `transfers are a table by member, and one by way`() {
        let result = run("transfers", reply: Self.report)
        #expect(result.request.hasPrefix("GET /v1/transfers HTTP/1.1\r\n"))
        #expect(result.outcome.output == Self.described)
        #expect(run("transfers", "--json", reply: Self.report).outcome.output == Self.report + "\n")
    }

    @Test func `they are watched until nothing moves`() {
        #expect(run("transfers", "--watch", reply: Self.report).outcome.isWatched)
        #expect(run("transfers", "--watch", "--json", reply: Self.report).outcome.isWatched)
        let last = run("transfers", "--watch", reply: Self.stillness).outcome
        #expect(
            last
                == .init(
                    status: .done,
                    output: "No transfers: all partitions are on their target nodes.\n"))
        #expect(!run("transfers", "--watch", "--json", reply: Self.stillness).outcome.isWatched)
    }

    @Test func `members are told to leave, by numbers or ids`() {
        let result = run("leave", "2", "0c", reply: Self.report)
        #expect(result.request.hasPrefix("POST /v1/leave HTTP/1.1\r\n"))
        #expect(result.request.hasSuffix("\r\n\r\n" + #"{"nodes":["2","0c"]}"#))
        #expect(result.outcome.output == "Planned.\n\n" + Self.described)
        let done = run("leave", "2", reply: Self.stillness)
        #expect(done.outcome.output == "Done: nothing had to be moved.\n")
        let refused = run(
            "leave", "2", reply: #"{"error":"node 2 leaves already"}"#, status: 400)
        #expect(
            refused.outcome
                == .init(status: .failed, complaint: "martletctl: node 2 leaves already\n"))
    }

    @Test func `a member gets another weight`() {
        let result = run("weigh", "4", "200", reply: Self.report)
        #expect(result.request.hasPrefix("POST /v1/weigh HTTP/1.1\r\n"))
        #expect(result.request.hasSuffix("\r\n\r\n" + #"{"node":"4","weight":200}"#))
        #expect(result.outcome.output == "Planned.\n\n" + Self.described)
    }

    @Test(arguments: [
        (["leave"], "usage: martletctl leave [--plan] NODE..."),
        (["leave", "--now", "2"], "usage: martletctl leave [--plan] NODE..."),
        (["weigh", "2"], "usage: martletctl weigh [--plan] NODE WEIGHT"),
        (["weigh", "2", "x"], "the weight must be a number, not 'x'"),
        (["transfers", "2"], "usage: martletctl transfers"),
        (
            ["leave", "2", "--watch"],
            "'--watch' works only with commands that report status"
        ),
    ]) func `what makes no sense is not sent`(arguments: [String], reason: String) {
        #expect(
            Program.run(arguments, password: nil)
                == .init(status: .usage, complaint: "martletctl: \(reason) (see martletctl help)\n")
        )
    }

    @Test func `the status says in a line who gets partitions, and who gives them up`() {
        func line(_ cluster: String) -> Bool {
            let reply =
                #"{"node":{"ready":true,"number":1,"version":"1"},"#
                + #""cluster":{"id":"0c"\#(cluster)},"#
                + #""members":[{"number":1,"vnodes":64,"vnodes_wanted":48},"#
                + #"{"number":2,"vnodes":10,"vnodes_wanted":0,"leaving":true,"reachable":true},"#
                + #"{"number":4,"vnodes":83,"vnodes_wanted":192}]}"#
            let output = run("status", reply: reply).outcome.output
            #expect(output.contains("reachable, leaving\n"))
            return output.contains(
                "\nRebalancing: node 2 leaving, 10 left; node 4 has 83 of 192\n")
        }
        #expect(line(#","moving":true"#))
        #expect(!line(""))
    }
}
