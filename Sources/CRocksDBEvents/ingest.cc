#include "ingest.h"

#include <rocksdb/options.h>

void martlet_ingest_options_leave_file(void *options) {
  // `rocksdb_ingestexternalfileoptions_t` is a struct of one member, the options (db/c.cc).
  static_cast<rocksdb::IngestExternalFileOptions *>(options)->write_global_seqno = false;
}
