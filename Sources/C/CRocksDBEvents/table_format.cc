#include "table_format.hh"

#include <atomic>
#include <memory>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/table.h>

#include "files.hh"
#include "table_format.h"
#include "versions.hh"

namespace {

class TableFormat final : public rocksdb::TableFactory {
 public:
  explicit TableFormat(std::shared_ptr<TableFactory> whole) : whole_(std::move(whole)) {
    auto options = *whole_->GetOptions<rocksdb::BlockBasedTableOptions>();
    options.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    options.partition_filters = true;
    // Outside level 0 nothing is pinned, or memory would grow with the data.
    options.metadata_cache_options.top_level_index_pinning =
        rocksdb::PinningTier::kFlushedAndSimilar;
    partitioned_.reset(rocksdb::NewBlockBasedTableFactory(options));
  }

  const char *Name() const override { return whole_->Name(); }
  const Customizable *Inner() const override { return whole_.get(); }
  bool IsDeleteRangeSupported() const override { return true; }

#if MARTLET_ROCKSDB_IS_AT_LEAST(9, 8)
  std::unique_ptr<TableFactory> Clone() const override {
    auto clone = std::make_unique<TableFormat>(whole_->Clone());
    if (is_partitioned_) clone->Partition();
    return clone;
  }
#endif

  void Partition() { is_partitioned_ = true; }

  rocksdb::TableBuilder *NewTableBuilder(const rocksdb::TableBuilderOptions &options,
                                         rocksdb::WritableFileWriter *file) const override {
    return (is_partitioned_ ? partitioned_ : whole_)->NewTableBuilder(options, file);
  }

  // A file names its own format. Prefetching would read all its partitions, and fail on one that is
  // corrupt. RocksDB still does that in level 0.
  using TableFactory::NewTableReader;
  rocksdb::Status NewTableReader(const rocksdb::ReadOptions &reading,
                                 const rocksdb::TableReaderOptions &options,
                                 std::unique_ptr<rocksdb::RandomAccessFileReader> &&file,
                                 uint64_t size, std::unique_ptr<rocksdb::TableReader> *reader,
                                 bool) const override {
    return martlet::WatchOpening([&] {
      return partitioned_->NewTableReader(reading, options, std::move(file), size, reader,
                                          /*prefetch_index_and_filter_in_cache=*/false);
    });
  }

 private:
  const std::shared_ptr<TableFactory> whole_;
  std::shared_ptr<TableFactory> partitioned_;
  std::atomic<bool> is_partitioned_{false};
};

}  // namespace

void martlet::SetTableFormat(rocksdb::ColumnFamilyOptions *options) {
  options->table_factory = std::make_shared<TableFormat>(options->table_factory);
}

// The C API's types are structs whose first member is the object, or a pointer to it (db/c.cc).

void martlet_options_set_table_format(void *options) {
  martlet::SetTableFormat(static_cast<rocksdb::Options *>(options));
}

void martlet_partition_indexes(void *database, void *family) {
  auto *handle = *static_cast<rocksdb::ColumnFamilyHandle **>(family);
  const rocksdb::Options options = (*static_cast<rocksdb::DB **>(database))->GetOptions(handle);
  static_cast<TableFormat *>(options.table_factory.get())->Partition();
}
