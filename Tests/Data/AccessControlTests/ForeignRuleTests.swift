import MartletAccessControl
import Testing

@Suite struct ForeignRuleTests {
    @Test func `rules for what only Redis or Valkey has grant nothing`() throws {
        let limited = try user("on ~* alldbs +get +debug|sleep +asking +@json +cluster|meet -save")
        #expect(limited.allows("GET k"))
        #expect(!limited.allows("SET k v") && !limited.allows("CLUSTER SLOTS"))
        #expect(try !user("on +@all -debug -save").allows("SAVE"))
    }

    @Test(arguments: ["-debgu", "-cluster|met", "-@jsno", "db=1", "resetdbs"])
    func `typos and restrictions that would not hold are rejected`(rule: String) {
        #expect(UserDirectory().failure("u", words(rule)) != nil)
    }

    @Test func `a condition needs read access, and MSETEX access to each key`() throws {
        let writer = try user("on %W~a* +@all")
        #expect(writer.allows("DELEX a") && writer.allows("MSETEX 2 a1 b a2 b EX 1"))
        for line in ["DELEX a IFNE x", "DELIFEQ a x", "SET a v IFNE x", "MSETEX 2 a b c d"] {
            #expect(!writer.allows(line), "\(line)")
        }
    }
}
