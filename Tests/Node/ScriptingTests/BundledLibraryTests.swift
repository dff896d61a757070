import Testing

/// The expected values are those of Redis 7.0.
@Suite struct BundledLibraryTests {
    @Test(arguments: [
        ("redis.sha1hex('')", "da39a3ee5e6b4b0d3255bfef95601890afd80709"),
        ("redis.error_reply('x')", "ERR x"), ("redis.error_reply('-A x')", "A x"),
        ("math.randomseed(10) or tostring(math.random())", "0.87885112309775"),
        ("bit.tohex(65535, -2^31)", "0000FFFF"), ("bit.bxor(1, 2)", "3"),
        ("cjson.encode({'a/\\1', {}, 1.5, cjson.null})", #"["a\/\u0001",{},1.5,null]"#),
        ("cjson.new().decode('{\"a\":[1,\"\\\\u00e9\"]}').a", "1 é"),
        ("#cjson.decode(cjson.encode({('x'):rep(1e5)}))[1]", "100000"),
        ("{cmsgpack.pack(1, -33, 256, {}):byte(1, -1)}", "1 208 223 205 1 0 144"),
        ("{cmsgpack.pack({a=1.5}):byte(1, -1)}", "129 161 97 202 63 192 0 0"),
        ("{cmsgpack.unpack(cmsgpack.pack(-2^40, 2^40, {'a'}))}", "-1099511627776 1099511627776 a"),
        ("{cmsgpack.unpack_one('\\1\\2')}", "1 1"), ("{cmsgpack.unpack_one('\\1\\2', 1)}", "-1 2"),
        ("{pcall(cmsgpack.unpack, '\\221\\255\\255\\255\\255')}", "nil Missing bytes in input."),
        ("{struct.pack('>hI3', -2, 258):byte(1, -1)}", "255 254 0 1 2"),
        ("{struct.unpack('<dsBc0', struct.pack('<dsBc0', 3, 'a', 2, 'bc'))}", "3 a bc 14"),
        ("{struct.size('!bdl'), struct.size('!4bd'), struct.size('xT')}", "24 12 9"),
    ])
    func `a library function returns what Redis' does`(call: String, expected: String) throws {
        #expect(try Driver().text("return " + call) == expected)
    }
}
