#ifndef MARTLET_ROCKSDB_VERSIONS_HH
#define MARTLET_ROCKSDB_VERSIONS_HH

#include <rocksdb/version.h>

#define MARTLET_ROCKSDB_IS_AT_LEAST(major, minor) \
  (ROCKSDB_MAJOR > (major) || (ROCKSDB_MAJOR == (major) && ROCKSDB_MINOR >= (minor)))

#endif
