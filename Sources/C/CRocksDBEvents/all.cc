// One translation unit for the whole target, since parsing RocksDB's headers takes most of the
// compile time.

#include "backups.cc"
#include "block_size.cc"
#include "blocks.cc"
#include "checksum.cc"
#include "events.cc"
#include "files.cc"
#include "ingest.cc"
#include "memtable.cc"
#include "order.cc"
#include "snapshots.cc"
#include "table_file.cc"
#include "table_format.cc"
#include "tables.cc"
#include "versions.cc"
#include "yield.cc"
