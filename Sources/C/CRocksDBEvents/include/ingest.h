// Building SST files and ingesting them: what RocksDB's C API has no calls for.

#ifndef MARTLET_INGEST_H
#define MARTLET_INGEST_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_options_t. Merges make no table that spans partitions of which there are
// no keys. So a table of such a partition fits into the last level, where it stays as it is; else
// it would go to level 0, and everything below be rewritten for it.
void martlet_options_leave_gaps(void *options);

// `options` is a rocksdb_ingestexternalfileoptions_t. The file is taken as it is: its sequence
// number stands in the manifest only, and is not written into it, past its checksums.
void martlet_ingest_options_leave_file(void *options);

// Writes an SST file.
typedef struct martlet_table_builder martlet_table_builder_t;

// `database` is a rocksdb_t. The file gets the format of its default family.
martlet_table_builder_t *martlet_table_builder_create(void *database, const char *path);
void martlet_table_builder_destroy(martlet_table_builder_t *builder);

// Keys must ascend. `martlet_table_builder_finish` reports any error.
void martlet_table_builder_add(martlet_table_builder_t *builder, const char *key, size_t key_size,
                               const char *value, size_t value_size);

// The bytes written so far.
uint64_t martlet_table_builder_size(martlet_table_builder_t *builder);

// Syncs the file. Returns an error to be freed with `free`, or NULL.
char *martlet_table_builder_finish(martlet_table_builder_t *builder);

#ifdef __cplusplus
}
#endif

#endif
