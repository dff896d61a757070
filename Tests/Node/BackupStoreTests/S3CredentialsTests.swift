import MartletStorage
import Testing

@testable import MartletBackupStore

@Suite struct S3CredentialsTests {
    private let plain = "aws_access_key_id = KEY\naws_secret_access_key = a/b+c=\n"

    private func read(_ bytes: some Sequence<UInt8>) throws -> [String?] {
        let found = try S3Credentials(Array(bytes), from: "file")
        return [found.id, found.secret, found.token]
    }

    @Test(arguments: [
        "aws_access_key_id = KEY # note\naws_secret_access_key = a/b+c=\t; it's a = b",
        "\u{FEFF}[default] # main\r\n AWS_ACCESS_KEY_ID=KEY \r\naws_secret_access_key: a/b+c=\r\n",
        "[ default ]\raws_access_key_id = \"KEY\" # a\raws_secret_access_key = 'a/b+c='",
        "aws_access_key_id =\u{A0}KEY\u{200B}\naws_secret_access_key=a/b+c=\naws_session_token = # no",
        """
        [old]
        aws_session_token = stale
        [profile default]
        aws_access_key_id = KEY
        # aws_access_key_id = OLD
        ;[other]
        aws_secret_access_key = a/b+c=
        [de fault]
        aws_access_key_id = OTHER
        """,
    ])
    func `comments, quotes, spaces and other profiles are no part of a key`(text: String) throws {
        #expect(try read(text.utf8) == ["KEY", "a/b+c=", nil])
    }

    @Test func `the file may be in UTF-16, or have a comment in another encoding`() throws {
        let wide: [UInt8] = plain.utf8.reduce([0xFF, 0xFE]) { $0 + [$1, 0] }
        for bytes in [wide, [0x23, 0xE9, 0x0A] + Array(plain.utf8)] {
            #expect(try read(bytes) == ["KEY", "a/b+c=", nil])
        }
    }

    @Test(arguments: ["a#b;c", "#abc", "it's \"so\"", "pass phrase", "s\u{E9}cret", "a:b"])
    func `a secret keeps all its characters`(secret: String) throws {
        let text = plain + "aws_secret_access_key = \(secret) # note\naws_session_token = T"
        #expect(try read(text.utf8) == ["KEY", secret, "T"])
    }

    @Test func `a key that is missing or cannot be sent is refused`() {
        for text in [
            "[other]\n" + plain, plain + "aws_access_key_id =", plain + "aws_access_key_id = K Y",
        ] {
            #expect(throws: StorageError.self) { try read(text.utf8) }
        }
    }
}
