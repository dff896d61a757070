internal import MartletEssentials

/// SHA-1 (FIPS 180-4), only to name scripts: the client must build without a crypto library.
enum SHA1 {
    static func hexDigest(of message: [UInt8]) -> String {
        var padded = message + [0x80] + repeatElement(0, count: (119 - message.count % 64) % 64)
        padded.appendBigEndian(UInt64(message.count) * 8)
        var state: [UInt32] = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476, 0xC3D2_E1F0]
        for start in stride(from: 0, to: padded.count, by: 64) {
            compress(padded[start..<start + 64], into: &state)
        }
        // The leading 1 keeps the zeros.
        return state.map { String(UInt64($0) | 1 << 32, radix: 16).dropFirst() }.joined()
    }

    private static func compress(_ block: ArraySlice<UInt8>, into state: inout [UInt32]) {
        var words = stride(from: block.startIndex, to: block.endIndex, by: 4).map { start in
            block[start..<start + 4].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        }
        for index in 16..<80 {
            let recent = words[index - 3] ^ words[index - 8]
            words.append(rotate(recent ^ words[index - 14] ^ words[index - 16], by: 1))
        }
        var (a, b, c, d, e) = (state[0], state[1], state[2], state[3], state[4])
        for (index, word) in words.enumerated() {
            let mixed: UInt32 =
                switch index / 20 {
                case 0: (d ^ (b & (c ^ d))) &+ 0x5A82_7999
                case 1: (b ^ c ^ d) &+ 0x6ED9_EBA1
                case 2: ((b & c) | (d & (b | c))) &+ 0x8F1B_BCDC
                default: (b ^ c ^ d) &+ 0xCA62_C1D6
                }
            (a, b, c, d, e) = (rotate(a, by: 5) &+ mixed &+ e &+ word, a, rotate(b, by: 30), c, d)
        }
        state = zip(state, [a, b, c, d, e]).map { $0 &+ $1 }
    }

    private static func rotate(_ word: UInt32, by bits: UInt32) -> UInt32 {
        word << bits | word >> (32 - bits)
    }
}
