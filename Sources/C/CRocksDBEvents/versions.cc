#include "versions.h"

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include "versions.hh"

#if !MARTLET_ROCKSDB_IS_AT_LEAST(7, 8)
#error "Martlet needs RocksDB 7.8 or later"
#endif

// The C API's types are structs of one member, the database or the options (db/c.cc).

void martlet_enable_file_deletions(void *database) {
  rocksdb::DB *own = *static_cast<rocksdb::DB **>(database);
#if MARTLET_ROCKSDB_IS_AT_LEAST(9, 0)
  own->EnableFileDeletions().PermitUncheckedError();
#else
  own->EnableFileDeletions(/*force=*/false).PermitUncheckedError();
#endif
}

void martlet_options_allow_blanked_blocks([[maybe_unused]] void *options) {
#if MARTLET_ROCKSDB_IS_AT_LEAST(8, 6)
  static_cast<rocksdb::Options *>(options)->compaction_verify_record_count = false;
#endif
}
