import MartletClient

/// Who is logged in. A session ends when it has not been used for a while.
struct SessionStore {
    let client: Martlet
    let patience: Duration

    func logIn(_ user: String) async throws -> String {
        let token = String(UInt128.random(in: 0 ... .max), radix: 36)
        try await client.set("session:\(token)", to: user, expiry: .after(patience))
        return token
    }

    /// Nil where the session has ended. Else it lasts as long again.
    func user(of token: String) async throws -> String? {
        try await client.getex("session:\(token)", expiry: .after(patience))
    }

    func logOut(_ token: String) async throws { try await client.del("session:\(token)") }
}

func visit(_ client: Martlet) async throws {
    let sessions = SessionStore(client: client, patience: .seconds(1800))
    let token = try await sessions.logIn("ada")
    let before = try await sessions.user(of: token)
    try await sessions.logOut(token)
    print("session: \(before ?? "nobody"), then", try await sessions.user(of: token) ?? "nobody")
}
