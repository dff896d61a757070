// Backups of whole databases in a folder: RocksDB's backup engine, with what its C API leaves out
// (notes, a word in the middle of copying, and an end before the last byte).

#ifndef MARTLET_ROCKSDB_BACKUPS_H
#define MARTLET_ROCKSDB_BACKUPS_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// Errors are texts to be freed with `free`; NULL after success.

typedef struct martlet_backups_t martlet_backups_t;

typedef struct {
  // Counts up from 1 within the folder.
  uint32_t number;
  uint32_t files;
  // Of all its files, also of those that it shares with others.
  uint64_t bytes;
  // When it was made, in seconds since 1970.
  int64_t time;
  // Valid until the folder is written to, or closed.
  const char *note;
} martlet_backup_t;

// Opens a folder of backups; with `is_writer` makes one where there is none. One writer at a time,
// and nobody beside it.
char *martlet_backups_open(const char *directory, int is_writer, martlet_backups_t **backups);

void martlet_backups_close(martlet_backups_t *backups);

// Those that are whole as far as names and sizes tell, oldest first.
size_t martlet_backups_count(const martlet_backups_t *backups);
martlet_backup_t martlet_backups_get(const martlet_backups_t *backups, size_t index);

// Why a backup is not among those; NULL if it is.
char *martlet_backups_damage(const martlet_backups_t *backups, uint32_t number);

// Adds what `database` (a rocksdb_t) holds now, and copies only files that no other backup has.
// Now and then `go_on` hears how many bytes have been copied since; it is asked on a thread of
// RocksDB's, and 0 ends it, which is an error then.
char *martlet_backups_add(martlet_backups_t *backups, void *database, const char *note,
                          void *context, int (*go_on)(void *context, uint64_t bytes));

// Also removes damaged backups and the remains of interrupted ones.
char *martlet_backups_remove(martlet_backups_t *backups, uint32_t number);

// Reads all files of a backup, and compares their checksums.
char *martlet_backups_check(martlet_backups_t *backups, uint32_t number);

// Calls `visit` with the path of each file of a backup, relative to the folder.
char *martlet_backups_files(const martlet_backups_t *backups, uint32_t number, void *context,
                            void (*visit)(void *context, const char *path));

// Puts the files of a backup into `directory`, whatever was there before.
char *martlet_backups_restore(martlet_backups_t *backups, uint32_t number, const char *directory);

#ifdef __cplusplus
}
#endif

#endif
