// The C++ side of files.h.

#ifndef MARTLET_ROCKSDB_FILES_HH
#define MARTLET_ROCKSDB_FILES_HH

#include <functional>

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

namespace martlet {

// The environment for everything that opens SST files.
rocksdb::Env *GuardedEnv();

// The same checks for an SST file of another file system.
std::unique_ptr<rocksdb::FSRandomAccessFile> Guarded(
    std::unique_ptr<rocksdb::FSRandomAccessFile> file, const std::string &path, uint64_t size);

// Opening a table may read many blocks at once, which RocksDB verifies itself. So a watch (files.h)
// notes only the result.
rocksdb::Status WatchOpening(const std::function<rocksdb::Status()> &open);

}  // namespace martlet

#endif
