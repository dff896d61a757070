// What RocksDB's C API cannot say about taking over a table file.

#ifndef MARTLET_INGEST_H
#define MARTLET_INGEST_H

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_ingestexternalfileoptions_t. The file is taken as it is: its sequence
// number stands in the manifest only, and is not written into it, past its checksums.
void martlet_ingest_options_leave_file(void *options);

#ifdef __cplusplus
}
#endif

#endif
