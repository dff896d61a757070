// The C++ side of table_format.h.

#ifndef MARTLET_ROCKSDB_TABLE_FORMAT_HH
#define MARTLET_ROCKSDB_TABLE_FORMAT_HH

#include <rocksdb/options.h>

namespace martlet {

// For everything that opens SST files.
void SetTableFormat(rocksdb::ColumnFamilyOptions *options);

}  // namespace martlet

#endif
