import Testing

@testable import MartletClient

@Suite struct EndpointTests {
    @Test(arguments: [
        ("a.example", "a.example", 7379), ("a.example:1", "a.example", 1),
        ("127.0.0.1:65535", "127.0.0.1", 65535), ("[::1]", "::1", 7379), ("[::1]:80", "::1", 80),
    ])
    func `an address has a host, and a port if it is not the usual one`(
        text: String, host: String, port: UInt16
    ) {
        #expect(Endpoint(text) == Endpoint(host: host, port: port))
    }

    @Test(arguments: [
        "", ":1", "a:", "a:0", "a:65536", "a:b", "::1", "[::1", "[::1]80", "[]:1", "a\0b",
    ])
    func `anything else is refused`(text: String) { #expect(Endpoint(text) == nil) }

    @Test func `an address is written as it is read`() {
        for text in ["a.example:7379", "[::1]:80"] {
            #expect(Endpoint(text)?.description == text)
        }
    }
}
