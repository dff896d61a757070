// Single table files: what RocksDB's C API has no calls for. `forget` must not be used while
// somebody has the database open.

#ifndef MARTLET_ROCKSDB_TABLES_H
#define MARTLET_ROCKSDB_TABLES_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// Errors are texts to be freed with `free`; NULL after success.

// Opens the table, and with `is_whole` reads all of it.
char *martlet_table_check(const char *path, int is_whole);

// Takes the table out of the list of those that the database in `directory` consists of. It need
// not exist. `options` is a rocksdb_options_t.
char *martlet_table_forget(const char *directory, void *options, uint64_t number);

// A table that is read, be it part of an open database or not.
typedef struct martlet_table martlet_table_t;

char *martlet_table_open(const char *path, martlet_table_t **table);
void martlet_table_close(martlet_table_t *table);

// Hands the newest record of each key from `start` on to `visit`, in their order, until that
// returns 0. A damaged part of the table ends it with an error.
char *martlet_table_read(const martlet_table_t *table, const char *start, size_t start_size,
                         void *context,
                         int (*visit)(void *context, const char *key, size_t key_size,
                                      const char *value, size_t value_size));

// The greatest sequence number in a table of the open `database`, a rocksdb_t; UINT64_MAX if it
// has no table of that name.
uint64_t martlet_table_last_sequence(void *database, const char *name);

#ifdef __cplusplus
}
#endif

#endif
