#include "block_size.h"

#include <memory>

#include <rocksdb/flush_block_policy.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>

namespace {

using rocksdb::BlockBasedTableOptions;
using rocksdb::FlushBlockPolicy;
using rocksdb::Slice;

struct BlockFill {
  size_t count;
  size_t size;
};

class FillingPolicy final : public FlushBlockPolicy {
 public:
  FillingPolicy(FlushBlockPolicy *by_size, BlockFill wanted) : by_size_(by_size), wanted_(wanted) {}

  // Whether the block ends before this record.
  bool Update(const Slice &key, const Slice &value) override {
    const size_t size = key.size() + value.size();
    const bool is_filled = fill_.count >= wanted_.count || fill_.size + size > wanted_.size;
    const bool ends = is_filled && by_size_->Update(key, value);
    fill_ = ends ? BlockFill{1, size} : BlockFill{fill_.count + 1, fill_.size + size};
    return ends;
  }

 private:
  const std::unique_ptr<FlushBlockPolicy> by_size_;
  const BlockFill wanted_;
  BlockFill fill_{0, 0};
};

class FillingPolicyFactory final : public rocksdb::FlushBlockBySizePolicyFactory {
 public:
  explicit FillingPolicyFactory(BlockFill wanted) : wanted_(wanted) {}

  FlushBlockPolicy *NewFlushBlockPolicy(const BlockBasedTableOptions &options,
                                        const rocksdb::BlockBuilder &block) const override {
    return new FillingPolicy(FlushBlockBySizePolicyFactory::NewFlushBlockPolicy(options, block),
                             wanted_);
  }

 private:
  const BlockFill wanted_;
};

}  // namespace

void martlet_options_fill_blocks(void *options, size_t count, size_t size_max) {
  // `rocksdb_options_t` is a struct of one member, the options (db/c.cc).
  auto &factory = static_cast<rocksdb::Options *>(options)->table_factory;
  BlockBasedTableOptions table = *factory->GetOptions<BlockBasedTableOptions>();
  table.flush_block_policy_factory =
      std::make_shared<FillingPolicyFactory>(BlockFill{count, size_max});
  factory.reset(rocksdb::NewBlockBasedTableFactory(table));
}
