// The files of a database at one instant: pinning them, and reading a copy wherever it is stored.

#ifndef MARTLET_ROCKSDB_SNAPSHOTS_H
#define MARTLET_ROCKSDB_SNAPSHOTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// Errors are texts to be freed with `free`; NULL after success. `database` is a rocksdb_t.

// Keeps all files from being deleted, and calls `visit` for each that a copy needs. The copy has
// the first `size` bytes of the file, or `contents` unless that is empty. Nothing is flushed.
char *martlet_files_pin(void *database, void *context,
                        void (*visit)(void *context, const char *name, uint64_t size,
                                      const char *contents));
void martlet_files_unpin(void *database);

typedef struct martlet_reader_t martlet_reader_t;

// A read-only database whose files `read` supplies, on the calling thread.
martlet_reader_t *martlet_reader_create(void *context,
                                        bool (*read)(void *context, const char *name,
                                                     uint64_t offset, size_t size, void *bytes));
void martlet_reader_add_file(martlet_reader_t *reader, const char *name, uint64_t size);
char *martlet_reader_open(martlet_reader_t *reader);
void martlet_reader_destroy(martlet_reader_t *reader);

// Visits the records of a column family from `start` on, until `visit` returns false.
char *martlet_reader_scan(martlet_reader_t *reader, const char *family, const void *start,
                          size_t start_size, void *context,
                          bool (*visit)(void *context, const void *key, size_t key_size,
                                        const void *value, size_t value_size));

#ifdef __cplusplus
}
#endif

#endif
