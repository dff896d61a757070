// The C++ side of files.h.

#ifndef MARTLET_ROCKSDB_FILES_HH
#define MARTLET_ROCKSDB_FILES_HH

#include <rocksdb/env.h>

namespace martlet {

// The environment for everything that opens SST files.
rocksdb::Env *GuardedEnv();

}  // namespace martlet

#endif
