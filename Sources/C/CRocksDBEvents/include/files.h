// A file system for RocksDB that makes failures to read SST files visible and survivable:
//
// - A read error or a missing file is reported as corruption of that block or file. RocksDB treats
//   an I/O error in a compaction as fatal for the whole database.
// - The footer is validated. It has no checksum, and RocksDB allocates whatever size it states.
// - A thread can watch its own reads. RocksDB 7.8 iterators lose the error of a block in some cases
//   (stepping into the next file of a level, skipping a deleted range) and go on without that level.
// - A thread can restrict its reads to the kernel's page cache, so that it never waits for the disk.

#ifndef MARTLET_ROCKSDB_FILES_H
#define MARTLET_ROCKSDB_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

// `options` is a rocksdb_options_t. With `is_lenient`, unreadable sectors of the write-ahead log
// read as zeros, so that recovery continues behind them.
void martlet_options_guard_files(void *options, int is_lenient);

// Until `martlet_watch_end`, checks each block that this thread reads from an SST file.
void martlet_watch_begin(void);

// The first failure since `martlet_watch_begin`, to be freed with `free`; NULL if there was none.
char *martlet_watch_end(void);

// Call before a point read that may block.
void martlet_point_read_begin(void);

// Whether the read met a large dropped block. If so, ignore its result and use an iterator that
// does not fill the block cache. One that does must count as a point read, or a point read could
// find such a block there.
bool martlet_point_read_end(void);

// Until `martlet_nowait_end`, this thread reads SST files only from the page cache, and opens none.
// Returns false, and changes nothing, while a read might have to wait for a table that another
// thread is opening.
bool martlet_nowait_begin(void);

// Whether a read was refused since `martlet_nowait_begin`. If so, ignore the operation's result.
bool martlet_nowait_end(void);

// From now on, if the disk fails to read this block (`size` includes its trailer), an empty block
// is returned instead. Ends when the file is deleted or its directory is forgotten.
void martlet_files_mask_block(const char *path, uint64_t offset, size_t size);
void martlet_files_forget_masks(const char *directory);

#ifdef __cplusplus
}
#endif

#endif
