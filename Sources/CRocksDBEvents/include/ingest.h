// What RocksDB's C API cannot say about taking over a table file.

#ifndef MARTLET_INGEST_H
#define MARTLET_INGEST_H

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_options_t. Merges make no table that spans partitions of which there are no
// keys. So a table of such a partition fits into the last level, where it stays as it is; else it
// would go to level 0, and everything below be rewritten for it.
void martlet_options_leave_gaps(void *options);

// `options` is a rocksdb_ingestexternalfileoptions_t. The file is taken as it is: its sequence
// number stands in the manifest only, and is not written into it, past its checksums.
void martlet_ingest_options_leave_file(void *options);

#ifdef __cplusplus
}
#endif

#endif
