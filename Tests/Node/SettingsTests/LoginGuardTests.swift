import Testing

@testable import MartletSettings

@Suite struct LoginGuardTests {
    private static let secondNs: UInt64 = 1_000_000_000

    private func guess(_ guardian: LoginGuard, _ count: Int, from address: String, nowNs: UInt64) {
        for guess in 0..<count {
            guardian.noteWrong(Array("\(nowNs) \(guess)".utf8), from: address, nowNs: nowNs)
        }
    }

    @Test func `an address has some guesses free, and four a second after that`() {
        let guardian = LoginGuard()
        let free = Int(LoginGuard.guessesFree)
        guess(guardian, free - 1, from: "10.0.0.1:1", nowNs: 0)
        #expect(guardian.pauseSeconds(for: "10.0.0.1:2", nowNs: 0) == nil)
        guess(guardian, 1, from: "10.0.0.1:3", nowNs: 1)
        // Another port, hence another connection; and another machine.
        #expect(guardian.pauseSeconds(for: "10.0.0.1:4", nowNs: 0) == 1)
        #expect(guardian.pauseSeconds(for: "10.0.0.2:4", nowNs: 0) == nil)
        #expect(guardian.pauseSeconds(for: "10.0.0.1:4", nowNs: Self.secondNs) == nil)
        guess(guardian, 3, from: "10.0.0.1:4", nowNs: Self.secondNs)
        #expect(guardian.pauseSeconds(for: "10.0.0.1:4", nowNs: Self.secondNs) == nil)
        guess(guardian, 2, from: "10.0.0.1:4", nowNs: Self.secondNs + 1)
        #expect(guardian.pauseSeconds(for: "10.0.0.1:4", nowNs: Self.secondNs + 1) == 1)
    }

    @Test func `the same wrong password again is no guess`() {
        let guardian = LoginGuard()
        for _ in 0..<1000 {
            guardian.noteWrong(Array("old".utf8), from: "10.0.0.1:1", nowNs: 0)
            guardian.noteWrong(Array("older".utf8), from: "10.0.0.1:1", nowNs: 0)
        }
        #expect(guardian.pauseSeconds(for: "10.0.0.1:1", nowNs: 0) == nil)
    }

    @Test func `an address is refused one password after the other`() {
        let guardian = LoginGuard()
        let waits = (0..<100).map { _ in
            guardian.noteWrong(Array("old".utf8), from: "10.0.0.1:1", nowNs: 0)
        }
        #expect(waits.prefix(3) == [250, 500, 750])
        #expect(waits.last == LoginGuard.refusalNsMax / 1_000_000)
        #expect(guardian.noteWrong([], from: "10.0.0.2:1", nowNs: 0) == 250)
        #expect(guardian.noteWrong([], from: "10.0.0.1:1", nowNs: 6 * Self.secondNs) == 250)
    }

    @Test func `one machine has many addresses of IPv6`() {
        let guardian = LoginGuard()
        for host in 1...LoginGuard.guessesFree {
            guess(guardian, 1, from: "[2001:db8::\(host)]:1", nowNs: host)
        }
        #expect(guardian.pauseSeconds(for: "[2001:db8::ffff]:1", nowNs: 0) != nil)
        #expect(guardian.pauseSeconds(for: "[2001:db9::1]:1", nowNs: 0) == nil)
    }

    @Test func `the memory of who has guessed is bounded`() {
        let guardian = LoginGuard()
        guess(guardian, Int(LoginGuard.guessesFree) * 2, from: "10.0.0.1:1", nowNs: 0)
        for place in 0..<5000 { guess(guardian, 1, from: "name\(place):1", nowNs: 0) }
        #expect(guardian.pauseSeconds(for: "10.0.0.1:1", nowNs: 0) != nil)
    }
}
