import MartletAccessControl
import MartletCommands
import MartletMembership
import MartletRESP

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

func words(_ text: String) -> [[UInt8]] { text.split(separator: " ").map { Array($0.utf8) } }

func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

/// Stands in for SHA-256: 32 bytes that differ for the passwords of these tests.
func digest(_ password: [UInt8]) -> [UInt8] {
    Array((password.map { ~$0 } + [UInt8](repeating: 0, count: 32)).prefix(32))
}

extension UserDirectory {
    /// `ACL SETUSER`, by way of the stored definition.
    mutating func set(_ name: String, _ rules: String) throws {
        var records = records
        records.apply(try update(bytes(name), rules: words(rules), digest: digest))
        follow(records)
    }

    /// The error of an `ACL SETUSER`.
    func failure(_ name: String, _ rules: [[UInt8]]) -> String? {
        do throws(CommandFailure) {
            _ = try update(bytes(name), rules: rules, digest: digest)
            return nil
        } catch {
            return error.text
        }
    }
}

struct NoSuchUser: Error {}

func user(_ rules: String) throws -> User {
    var users = UserDirectory()
    try users.set("u", rules)
    guard let user = users[bytes("u")] else { throw NoSuchUser() }
    return user
}

extension User {
    func allows(_ request: String) -> Bool { denial(of: ArgumentList(words(request))) == nil }
}
