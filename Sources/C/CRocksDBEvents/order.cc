#include "order.h"

#include <endian.h>

#include <algorithm>
#include <cstdint>
#include <cstring>

#include <rocksdb/comparator.h>
#include <rocksdb/options.h>

namespace {

using rocksdb::BytewiseComparator;
using rocksdb::Slice;

// A put compares some ninety pairs of keys, which are short, and whose first eight bytes, a position,
// decide as a rule: word by word that takes fewer instructions than a call of memcmp.
class PositionFirst final : public rocksdb::Comparator {
 public:
  const char *Name() const override { return BytewiseComparator()->Name(); }

  int Compare(const Slice &one, const Slice &other) const override {
    const size_t common = std::min(one.size(), other.size());
    if (common < kWord) return CompareShort(one, other);
    uint64_t left = Word(one, 0), right = Word(other, 0);
    for (size_t at = kWord; left == right; at += kWord) {
      if (at + kWord >= common) {
        // The last word overlaps the one before it.
        left = Word(one, common - kWord), right = Word(other, common - kWord);
        if (left != right) break;
        return (one.size() > other.size()) - (one.size() < other.size());
      }
      left = Word(one, at), right = Word(other, at);
    }
    return be64toh(left) < be64toh(right) ? -1 : 1;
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
  static constexpr size_t kWord = sizeof(uint64_t);

  static uint64_t Word(const Slice &key, size_t at) {
    uint64_t word;
    memcpy(&word, key.data() + at, kWord);
    return word;
  }

  // Apart, so that the usual way saves no registers.
  [[gnu::noinline]] static int CompareShort(const Slice &one, const Slice &other) {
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
