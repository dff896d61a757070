#include "yield.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <memory>

#include <rocksdb/options.h>
#include <rocksdb/table_properties.h>

namespace {

using Clock = std::chrono::steady_clock;
using rocksdb::Slice;
using rocksdb::Status;

constexpr Clock::duration kRunMin = std::chrono::microseconds(100);
constexpr const char *kName = "martlet.Yield";

// Collects nothing. It is the one hook that both flushes and compactions call for each block.
class Yielder final : public rocksdb::TablePropertiesCollector {
 public:
  const char *Name() const override { return kName; }

  void BlockAdd(uint64_t, uint64_t, uint64_t) override { martlet_yield_in_background(); }

  Status AddUserKey(const Slice &, const Slice &, rocksdb::EntryType, rocksdb::SequenceNumber,
                    uint64_t) override {
    return Status::OK();
  }

  Status Finish(rocksdb::UserCollectedProperties *) override { return Status::OK(); }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
};

class YielderFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  const char *Name() const override { return kName; }

  rocksdb::TablePropertiesCollector *CreateTablePropertiesCollector(Context) override {
    return new Yielder;
  }
};

}  // namespace

void martlet_yield(void) {
  static thread_local Clock::time_point due;
  const auto before = Clock::now();
  if (before < due) return;
  sched_yield();
  const auto after = Clock::now();
  due = after + std::max(kRunMin, (after - before) / 8);
}

void martlet_yield_in_background(void) {
  // Each thread has its own nice value, and the process ID names the main thread.
  static thread_local const bool is_background =
      getpriority(PRIO_PROCESS, 0) > getpriority(PRIO_PROCESS, getpid());
  if (is_background) martlet_yield();
}

void martlet_options_yield_between_blocks(void *options) {
  // `rocksdb_options_t` is a struct of one member, the options (db/c.cc).
  static_cast<rocksdb::Options *>(options)->table_properties_collector_factories.push_back(
      std::make_shared<YielderFactory>());
}
