#include "blocks.h"

#include <endian.h>
#include <lz4.h>
#include <xxhash.h>
#include <zstd.h>

#include <climits>
#include <cstring>
#include <memory>

#include <rocksdb/compression_type.h>
#include <rocksdb/table.h>

namespace {

constexpr size_t kTrailer = martlet_block_trailer_size;
constexpr uint32_t kFormatVersion = 5;
constexpr uint64_t kMagic = 0x88e241b785f4cff7;

uint32_t Load32(const uint8_t *bytes) {
  uint32_t value;
  memcpy(&value, bytes, sizeof value);
  return le32toh(value);
}

// As table/format.cc mixes the compression type into the hash of the contents.
uint32_t Checksum(uint64_t hash, uint8_t type) {
  return static_cast<uint32_t>(hash) ^ type * 0x6b9083d9u;
}

bool ReadVarint(const uint8_t *&at, const uint8_t *end, uint64_t &value) {
  value = 0;
  for (unsigned shift = 0; shift < 64 && at < end; shift += 7) {
    value |= static_cast<uint64_t>(*at & 0x7f) << shift;
    if (*at++ < 0x80) return true;
  }
  return false;
}

bool ReadHandle(const uint8_t *&at, const uint8_t *end, uint64_t limit,
                martlet_block_handle_t &handle) {
  return ReadVarint(at, end, handle.offset) && ReadVarint(at, end, handle.size) &&
         handle.offset <= limit && handle.size <= limit &&
         handle.offset + handle.size + kTrailer <= limit;
}

}  // namespace

int martlet_block_is_sound(const void *block, size_t size) {
  if (size < kTrailer) return 0;
  const uint8_t *trailer = static_cast<const uint8_t *>(block) + size - kTrailer;
  return Checksum(XXH3_64bits(block, size - kTrailer), trailer[0]) == Load32(trailer + 1);
}

// The last four zeros of the contents say that there are no restart points.
void martlet_block_make_empty(void *block, size_t size) {
  memset(block, 0, size);
  martlet_block_seal(block, size);
}

void martlet_block_seal(void *block, size_t size) {
  const uint32_t checksum = htole32(Checksum(XXH3_64bits(block, size - kTrailer), 0));
  memcpy(static_cast<uint8_t *>(block) + size - sizeof checksum, &checksum, sizeof checksum);
}

size_t martlet_block_measure(const void *start, size_t size) {
  const auto *bytes = static_cast<const uint8_t *>(start);
  const std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> state(XXH3_createState(),
                                                                       XXH3_freeState);
  XXH3_64bits_reset(state.get());
  size_t hashed = 0;
  for (size_t end = 0; end + kTrailer <= size; end++) {
    const uint8_t type = bytes[end];
    if (type != rocksdb::kNoCompression && type != rocksdb::kLZ4Compression &&
        type != rocksdb::kZSTD) {
      continue;
    }
    XXH3_64bits_update(state.get(), bytes + hashed, end - hashed);
    hashed = end;
    if (Checksum(XXH3_64bits_digest(state.get()), type) == Load32(bytes + end + 1)) {
      return end + kTrailer;
    }
  }
  return 0;
}

int martlet_block_decompress(uint8_t type, const void *source, size_t source_size, void *target,
                             size_t target_size) {
  if (type == rocksdb::kZSTD) {
    return ZSTD_decompress(target, target_size, source, source_size) == target_size;
  }
  if (type != rocksdb::kLZ4Compression || source_size > INT_MAX || target_size > INT_MAX) return 0;
  const int size = static_cast<int>(target_size);
  return LZ4_decompress_safe(static_cast<const char *>(source), static_cast<char *>(target),
                             static_cast<int>(source_size), size) == size;
}

// Checksum type (1 byte), two handles padded to 40 bytes, format version (4), magic number (8).
int martlet_footer_decode(const void *footer, uint64_t offset, martlet_block_handle_t *metaindex,
                          martlet_block_handle_t *index) {
  const auto *bytes = static_cast<const uint8_t *>(footer);
  const uint8_t *at = bytes + 1, *end = bytes + 41;
  const uint64_t magic = Load32(end + 4) | static_cast<uint64_t>(Load32(end + 8)) << 32;
  return bytes[0] == rocksdb::kXXH3 && Load32(end) == kFormatVersion && magic == kMagic &&
         ReadHandle(at, end, offset, *metaindex) && ReadHandle(at, end, offset, *index);
}
