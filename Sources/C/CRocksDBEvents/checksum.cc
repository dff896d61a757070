// Debian builds RocksDB for any x86-64 processor, so it computes the CRC-32C of its log from tables.
// The linker sends those calls here (`--wrap` in Package.swift), to use the processor's instruction.

#include <cstddef>
#include <cstdint>
#include <cstring>

#ifdef __x86_64__
#include <nmmintrin.h>

__attribute__((target("sse4.2"))) static uint32_t ExtendInHardware(uint32_t crc, const char *bytes,
                                                                   size_t size) {
  uint64_t state = ~crc, word;
  for (; size >= sizeof word; bytes += sizeof word, size -= sizeof word) {
    memcpy(&word, bytes, sizeof word);
    state = _mm_crc32_u64(state, word);
  }
  for (crc = static_cast<uint32_t>(state); size > 0; --size) crc = _mm_crc32_u8(crc, *bytes++);
  return ~crc;
}
#endif

// `rocksdb::crc32c::Extend`. Weak, since a shared RocksDB need not export it. Such a library makes
// no calls to this file either.
extern "C" __attribute__((weak)) uint32_t __real__ZN7rocksdb6crc32c6ExtendEjPKcm(uint32_t,
                                                                                 const char *,
                                                                                 size_t);

extern "C" uint32_t __wrap__ZN7rocksdb6crc32c6ExtendEjPKcm(uint32_t crc, const char *bytes,
                                                           size_t size) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("sse4.2")) return ExtendInHardware(crc, bytes, size);
#endif
  return __real__ZN7rocksdb6crc32c6ExtendEjPKcm(crc, bytes, size);
}
