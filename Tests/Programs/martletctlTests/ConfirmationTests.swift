import MartletPlatform
import Testing

@testable import martletctl

/// Changes that lose data or redundancy.
@Suite struct ConfirmationTests {
    private static let lossy = """
        {"dry_run":true,"losses":[{"kind":"data","message":"30 keys\\u001b are lost"}],\
        "warnings":["it was just seen"]}
        """
    private static let harmless = #"{"dry_run":true,"losses":[]}"#
    private static let commands = [
        "forget 3", "remove 3", "recover 3", "replace 3 4", "leave 2 3", "replicas 1", "zone 3 a",
        "weigh 3 1", "region remove us", "region forget us", "keyspace set a n=1",
        "keyspace unset a",
    ]

    private struct Run {
        var outcome = Program.Outcome(status: .done)
        var methods: [Substring] = []
        var questions: [String] = []
    }

    /// - Parameter typing: the answer on a terminal; without any there is no terminal.
    private func run(_ line: String, replies: String..., typing: String?? = .none) -> Run {
        let node = FakeNode(replies.map { FakeNode.reply($0) })
        let words =
            ["--admin", node.address.description] + line.split(separator: " ").map(String.init)
        var questions: [String] = []
        func ask(_ question: String) -> String? {
            questions.append(question)
            return typing ?? nil
        }
        let outcome = Program.run(words, password: nil, ask: typing == .none ? nil : ask)
        return Run(
            outcome: outcome, methods: node.requests.map { $0.prefix { $0 != " " } },
            questions: questions)
    }

    @Test(arguments: commands) func `a terminal is told how much, and asked`(line: String) {
        let agreed = run(line, replies: Self.lossy, Self.lossy, typing: " Yes")
        #expect(
            agreed.questions == [
                "This change loses data:\n- 30 keys\\u{1b} are lost\nNote: it was just seen.\n"
                    + "Continue? [y/N] "
            ])
        #expect(agreed.methods.map { $0 == "GET" } == [true, false])
        #expect(agreed.outcome.status == .done)
    }

    @Test(arguments: ["", "n", "yy", nil]) func `anything but yes changes nothing`(answer: String?)
    {
        let declined = run("forget 3", replies: Self.lossy, typing: .some(answer))
        #expect(declined.methods == ["GET"])
        #expect(declined.outcome.complaint == "martletctl: not confirmed: nothing was changed\n")
        #expect(declined.outcome.status == .failed)
    }

    @Test(arguments: commands) func `a script goes on with a warning`(line: String) {
        let script = run(line + " --json", replies: Self.lossy)
        #expect(
            script.outcome
                == .init(
                    status: .done, output: Self.lossy + "\n",
                    complaint: "martletctl: warning: 30 keys\\u{1b} are lost\n"))
        #expect(script.methods.count == 1)
    }

    @Test(arguments: commands) func `a dry run says that something is lost`(line: String) {
        let plan = run(line + " --plan", replies: Self.lossy, typing: "y")
        #expect(plan.methods == ["GET"])
        #expect(plan.outcome.output.contains("This change loses data."))
        #expect(!plan.outcome.output.contains("as far as this node knows"))
    }

    @Test func `nobody is asked with --yes, or if nothing is lost`() {
        let given = run("leave 2 --yes", replies: Self.lossy, typing: "n")
        #expect(given.methods == ["POST"])
        #expect(given.outcome.complaint == "")
        #expect(
            run("leave 2", replies: Self.harmless, "{}", typing: "n").methods == ["GET", "POST"])
        #expect(run("leave 2 --yes=no").outcome.status == .usage)
    }

    @Test func `a change that is blocked, or whose losses are unknown, is not just sent`() {
        let blocked = run("forget 3", replies: #"{"obstacle":"it is up"}"#, typing: "y")
        #expect(blocked.outcome == .init(status: .failed, complaint: "martletctl: it is up\n"))
        let old = run("leave 3", replies: #"{"dry_run":true}"#, typing: "n")
        #expect(old.questions.first?.contains("cannot say what the change loses") == true)
    }
}
