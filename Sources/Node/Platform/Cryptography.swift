internal import MartletCCrypto
internal import MartletEssentials

/// The few primitives of OpenSSL's libcrypto that authentication needs.
public enum Cryptography {
    /// Bytes of a SHA-256 digest and of its HMAC.
    public static let digestBytes = 32

    /// Compares two secrets in a time that tells neither where they differ nor, but for the
    /// hashing of each, how long they are: their digests are compared.
    public static func constantTimeEquals(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        let (left, right) = (sha256(left), sha256(right))
        return unsafe CRYPTO_memcmp(left, right, digestBytes) == 0
    }

    public static func sha256(_ message: [UInt8]) -> [UInt8] { sha256(pieces: [message[...]]) }

    public static func sha256(pieces: some Sequence<ArraySlice<UInt8>>) -> [UInt8] {
        guard let digest = unsafe digest(of: pieces, EVP_sha256(), size: digestBytes) else {
            fatalError("libcrypto has no SHA-256")
        }
        return digest
    }

    /// Only as a checksum that a protocol requires. Nil if libcrypto refuses, as in FIPS mode.
    public static func md5(pieces: some Sequence<ArraySlice<UInt8>>) -> [UInt8]? {
        unsafe digest(of: pieces, EVP_md5(), size: 16)
    }

    private static func digest(
        of pieces: some Sequence<ArraySlice<UInt8>>, _ algorithm: OpaquePointer?, size: Int
    ) -> [UInt8]? {
        let context = unsafe EVP_MD_CTX_new()
        defer { unsafe EVP_MD_CTX_free(context) }
        var status = unsafe EVP_DigestInit_ex(context, algorithm, nil)
        for piece in pieces where status == 1 {
            status = unsafe piece.withUnsafeBytes {
                unsafe EVP_DigestUpdate(context, $0.baseAddress, $0.count)
            }
        }
        var digest = [UInt8](repeating: 0, count: size)
        if status == 1 { status = unsafe EVP_DigestFinal_ex(context, &digest, nil) }
        return status == 1 ? digest : nil
    }

    /// The keyed digest of RFC 2104 over SHA-256.
    public static func hmacSHA256(key: [UInt8], message: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: digestBytes)
        let result = unsafe HMAC(
            EVP_sha256(), key, Int32(key.count), message, message.count, &digest, nil)
        invariant(unsafe result != nil, "libcrypto has no HMAC")
        return digest
    }

    /// Bytes that nobody can predict: for challenges and keys.
    public static func secureRandomBytes(count: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        let status = unsafe RAND_bytes(&bytes, Int32(count))
        invariant(status == 1, "the system has no randomness to give")
        return bytes
    }
}
