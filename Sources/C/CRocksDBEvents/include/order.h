// The order of keys: RocksDB's own, byte by byte, found sooner for keys that begin with a hash.

#ifndef MARTLET_ROCKSDB_ORDER_H
#define MARTLET_ROCKSDB_ORDER_H

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_options_t. Order and name are those of RocksDB's default, so that any build
// and any of RocksDB's tools read the same files.
void martlet_options_set_order(void *options);

#ifdef __cplusplus
}
#endif

#endif
