// The bottom of the file system in files.h: an open SST file.

#ifndef MARTLET_ROCKSDB_TABLE_FILE_HH
#define MARTLET_ROCKSDB_TABLE_FILE_HH

#include <memory>
#include <string>

#include <rocksdb/file_system.h>

namespace martlet {

// Like RocksDB's own random access file, except between `martlet_nowait_begin` and
// `martlet_nowait_end`: then opening, and reads that would wait for the disk, fail as busy.
rocksdb::IOStatus OpenTableFile(const std::string &path,
                                std::unique_ptr<rocksdb::FSRandomAccessFile> *file);

}  // namespace martlet

#endif
