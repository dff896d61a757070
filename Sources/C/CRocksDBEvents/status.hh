#ifndef MARTLET_ROCKSDB_STATUS_HH
#define MARTLET_ROCKSDB_STATUS_HH

#include <cstring>

#include <rocksdb/status.h>

// A text to be freed with `free`, or null after success.
static inline char *ErrorText(const rocksdb::Status &status) {
  return status.ok() ? nullptr : strdup(status.ToString().c_str());
}

#endif
