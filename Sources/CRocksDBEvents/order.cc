#include "order.h"

#include <endian.h>

#include <cstdint>
#include <cstring>

#include <rocksdb/comparator.h>
#include <rocksdb/options.h>

namespace {

using rocksdb::BytewiseComparator;
using rocksdb::Slice;

// A put compares some ninety pairs of keys, and the first eight bytes, a position, decide nearly
// all of them: as one number, without a call of memcmp.
class PositionFirst final : public rocksdb::Comparator {
 public:
  const char *Name() const override { return BytewiseComparator()->Name(); }

  int Compare(const Slice &one, const Slice &other) const override {
    if (one.size() >= sizeof(uint64_t) && other.size() >= sizeof(uint64_t)) {
      const uint64_t left = Head(one), right = Head(other);
      if (left != right) return left < right ? -1 : 1;
    }
    return CompareAll(one, other);
  }

  using Comparator::CompareWithoutTimestamp;
  int CompareWithoutTimestamp(const Slice &one, bool, const Slice &other, bool) const override {
    return Compare(one, other);
  }

  bool CanKeysWithDifferentByteContentsBeEqual() const override { return false; }

  void FindShortestSeparator(std::string *start, const Slice &limit) const override {
    BytewiseComparator()->FindShortestSeparator(start, limit);
  }

  void FindShortSuccessor(std::string *key) const override {
    BytewiseComparator()->FindShortSuccessor(key);
  }

 private:
  static uint64_t Head(const Slice &key) {
    uint64_t head;
    memcpy(&head, key.data(), sizeof(head));
    return be64toh(head);
  }

  // Apart, so that the usual way saves no registers.
  [[gnu::noinline]] static int CompareAll(const Slice &one, const Slice &other) {
    return one.compare(other);
  }
};

}  // namespace

void martlet_options_set_order(void *options) {
  // Never freed: RocksDB's threads may compare keys while the process ends.
  static const PositionFirst *const order = new PositionFirst;
  // `rocksdb_options_t` is a struct of one member, the options (db/c.cc).
  static_cast<rocksdb::Options *>(options)->comparator = order;
}
