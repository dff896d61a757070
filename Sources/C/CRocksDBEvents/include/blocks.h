// Blocks of RocksDB's block-based table format, version 5 with XXH3 checksums. A block is followed
// by a trailer of five bytes: its compression type and a checksum.

#ifndef MARTLET_ROCKSDB_BLOCKS_H
#define MARTLET_ROCKSDB_BLOCKS_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { martlet_block_trailer_size = 5, martlet_footer_size = 53 };

// `size` excludes the trailer.
typedef struct {
  uint64_t offset;
  uint64_t size;
} martlet_block_handle_t;

// Whether the checksum matches. `size` includes the trailer.
int martlet_block_is_sound(const void *block, size_t size);

// Fills `size` bytes, trailer included, with a block that has no entries.
void martlet_block_make_empty(void *block, size_t size);

// Writes the checksum of an uncompressed block of `size` bytes, trailer included.
void martlet_block_seal(void *block, size_t size);

// The size, trailer included, of the sound block that `bytes` begin with; 0 if there is none.
size_t martlet_block_measure(const void *bytes, size_t size);

// Whether `source` decompresses to exactly `target_size` bytes.
int martlet_block_decompress(uint8_t type, const void *source, size_t source_size, void *target,
                             size_t target_size);

// Whether these are a valid footer for a file in which they begin at `offset`.
int martlet_footer_decode(const void *footer, uint64_t offset, martlet_block_handle_t *metaindex,
                          martlet_block_handle_t *index);

#ifdef __cplusplus
}
#endif

#endif
