// A memtable for keys that begin with a hash.

#ifndef MARTLET_ROCKSDB_MEMTABLE_H
#define MARTLET_ROCKSDB_MEMTABLE_H

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_options_t with a bytewise order, whose write buffer size is set already.
// The database must not allow concurrent memtable writes. Nothing on disk depends on this.
//
// The hash follows `prefix`. Keys without that prefix are stored too, at the cost of a skip list.
void martlet_options_use_bucket_memtable(void *options, const char *prefix);

#ifdef __cplusplus
}
#endif

#endif
