// SST files with partitioned indexes and filters, of which a read loads only a few KiB.
#ifndef MARTLET_ROCKSDB_TABLE_FORMAT_H
#define MARTLET_ROCKSDB_TABLE_FORMAT_H

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_options_t whose table options are final. Its files are read in either
// format, and written with one index block and one filter block until `martlet_partition_indexes`.
void martlet_options_set_table_format(void *options);

// `database` is a rocksdb_t, and `family` a rocksdb_column_family_handle_t that was opened with
// such options. RocksDB itself cannot change the format of an open database.
void martlet_partition_indexes(void *database, void *family);

#ifdef __cplusplus
}
#endif

#endif
