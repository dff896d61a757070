// What differs between the versions of RocksDB that Martlet is built with, 7.8 to 9.10.

#ifndef MARTLET_ROCKSDB_VERSIONS_H
#define MARTLET_ROCKSDB_VERSIONS_H

#ifdef __cplusplus
extern "C" {
#endif

// Undoes one call of `rocksdb_disable_file_deletions` on `database`, a rocksdb_t. The C function
// for this lost an argument in 9.0.
void martlet_enable_file_deletions(void *database);

// Lets a compaction read fewer records than its input files state, which is an error since 8.6.
// That happens after a corrupt block has been blanked. `options` is a rocksdb_options_t.
void martlet_options_allow_blanked_blocks(void *options);

#ifdef __cplusplus
}
#endif

#endif
