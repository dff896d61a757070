// SHA-1 in hexadecimal, which names scripts.

// The EVP interface allocates and takes locks, which a fiber must not. The older one does neither.
#define OPENSSL_API_COMPAT 10101
#include <openssl/sha.h>

#include "martlet_lua.h"

void martlet_lua_sha1_hex(const uint8_t *bytes, size_t size, uint8_t *digits) {
    SHA_CTX state;
    uint8_t digest[SHA_DIGEST_LENGTH];
    SHA1_Init(&state);
    SHA1_Update(&state, bytes, size);
    SHA1_Final(digest, &state);
    for (size_t index = 0; index < sizeof digest; index++) {
        digits[2 * index] = (uint8_t)"0123456789abcdef"[digest[index] >> 4];
        digits[2 * index + 1] = (uint8_t)"0123456789abcdef"[digest[index] & 15];
    }
}
