import MartletFollowing
import MartletObjects
import Testing

@Suite struct KeySummaryTests {
    private func summary(_ parts: Value..., expiryMs: UInt64? = nil) -> KeySummary {
        var summary = KeySummary(horizonMs: 1000)
        for part in parts { summary.add(part) }
        summary.expiryMs = expiryMs
        return summary
    }

    private func differ(_ source: KeySummary, _ copy: KeySummary, toleranceMs: UInt64 = 0) -> Bool {
        source.difference(from: copy, toleranceMs: toleranceMs) != nil
    }

    @Test func `parts do not matter, and order only in a list`() {
        #expect(!differ(summary(.set(words("a b"))), summary(.set(words("b")), .set(words("a")))))
        #expect(
            !differ(summary(.list(words("a b"))), summary(.list(words("a")), .list(words("b")))))
        #expect(differ(summary(.list(words("a b"))), summary(.list(words("b a")))))
        #expect(differ(summary(.list(words("ab c"))), summary(.list(words("a bc")))))
        #expect(differ(summary(.list(words("a"))), summary(.set(words("a")))))
    }

    @Test func `the digits that Redis drops from an array make no difference`() {
        func array(_ numbers: String) -> KeySummary {
            summary(.document(DocumentValue(root: Array("[\(numbers)]".utf8))))
        }
        #expect(!differ(array("0.1,100.1,3"), array("0.10000000149011612,100.125,3.0")))
        for (one, other) in [
            ("0.1", "0.100001"), ("16777216", "16777217"), ("1e300", "2e300"),
            (#"{"a":0.1}"#, #"{"a":0.10000000149011612}"#),
        ] {
            #expect(differ(array(one), array(other)))
        }
    }

    @Test func `what has expired may be missing on either side`() {
        #expect(!differ(summary(), summary(.string([1]), expiryMs: 1000)))
        #expect(differ(summary(), summary(.string([1]), expiryMs: 1001)))
        #expect(
            !differ(summary(.hash([HashField(name: [1], value: [], deadlineMs: 9)])), summary()))
        #expect(differ(summary(.string([1]), expiryMs: 9), summary(.string([1]))))
    }

    @Test func `expiry times differ beyond the tolerance`() {
        let (early, late) = (
            summary(.string([]), expiryMs: 5000), summary(.string([]), expiryMs: 5100)
        )
        #expect(differ(early, late, toleranceMs: 99) && !differ(early, late, toleranceMs: 100))
        #expect(differ(early, summary(.string([])), toleranceMs: 100))
    }
}
