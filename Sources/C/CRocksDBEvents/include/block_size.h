// Larger blocks for records that are large and read in runs, such as vectors.

#ifndef MARTLET_ROCKSDB_BLOCK_SIZE_H
#define MARTLET_ROCKSDB_BLOCK_SIZE_H

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_options_t that has its table factory. A data block grows beyond the block
// size until it has `count` records, as long as their keys and values take less than `size_max`.
void martlet_options_fill_blocks(void *options, size_t count, size_t size_max);

#ifdef __cplusplus
}
#endif

#endif
