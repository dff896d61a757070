// RocksDB's skip list compares a new key with some thirty others, each in another cache line. Ours
// begin with a ring position, which is evenly distributed, so its top bits select a bucket that holds
// a few entries in a sorted list. The buckets are in key order too, so iteration needs no sorting.
//
// Keys can crowd one bucket: a hash tag or a large collection does that. A bucket that outgrows a
// short list becomes a skip list, so the worst case is that of RocksDB's own memtable.
//
// One thread inserts while any number read. Nothing is removed, and a node is complete before a
// release store links it.

#include "memtable.h"

#include <endian.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <memory>
#include <new>
#include <string>
#include <utility>

#include <rocksdb/memtablerep.h>
#include <rocksdb/options.h>

#include "yield.h"

namespace {

using rocksdb::MemTableRep;
using rocksdb::Slice;

constexpr auto kAcquire = std::memory_order_acquire;
constexpr auto kRelease = std::memory_order_release;
constexpr auto kRelaxed = std::memory_order_relaxed;

// With one node in four per level, enough for four million entries in a bucket.
constexpr int kHeightMax = 12;
// The buckets take at most 4 % of a memtable.
constexpr size_t kBytesPerBucket = 192;
constexpr int kBucketBitsMin = 6, kBucketBitsMax = 20;

// In memory: the links of the upper levels, highest first; this struct; RocksDB's entry.
struct Node {
  std::atomic<Node *> next;
  // See `Target`. Between allocation and insertion it holds the node's height.
  uint64_t position;

  std::atomic<Node *> &Link(int level) { return *(&next - level); }
  const char *Entry() const { return reinterpret_cast<const char *>(this + 1); }
};

// One word: a pointer, and in its low bits the length of a short list that begins there, or
// `kSkipList` if it points to the head node of a skip list.
class Bucket {
 public:
  static constexpr uintptr_t kListMax = 6, kSkipList = 7;
  static_assert(alignof(Node) > kSkipList);

  Bucket() = default;
  Bucket(Node *node, uintptr_t tag) : word_(reinterpret_cast<uintptr_t>(node) | tag) {}

  uintptr_t tag() const { return word_ & kSkipList; }
  Node *Head() const { return tag() == kSkipList ? Pointer() : nullptr; }
  Node *First() const { return Head() ? Head()->next.load(kAcquire) : Pointer(); }

 private:
  Node *Pointer() const { return reinterpret_cast<Node *>(word_ & ~kSkipList); }

  uintptr_t word_ = 0;
};

// An internal key: the user's key, then eight bytes of sequence number and type.
struct Target {
  Target(const Slice &internal_key, const Slice &prefix) : key(internal_key) {
    Slice rest(key.data(), key.size() - sizeof(uint64_t));
    if (!prefix.empty() && !rest.starts_with(prefix)) {
      position = rest.compare(prefix) < 0 ? 0 : UINT64_MAX;
      return;
    }
    rest.remove_prefix(prefix.size());
    if (rest.size() >= sizeof(position)) {
      memcpy(&position, rest.data(), sizeof(position));
    } else {
      memcpy(&position, rest.data(), rest.size());
    }
    position = be64toh(position);
  }

  const Slice key;
  // The eight bytes after the prefix, padded with zeros. It is never less for a greater key, and
  // decides most comparisons.
  uint64_t position = 0;
};

class BucketTable final : public MemTableRep {
 public:
  BucketTable(const KeyComparator &compare, rocksdb::Allocator *allocator, int bits,
              const std::string &prefix)
      : MemTableRep(allocator),
        compare_(compare),
        prefix_(prefix),
        shift_(64 - bits),
        count_(size_t{1} << bits),
        buckets_(Make<std::atomic<Bucket>>(count_)),
        occupied_(Make<std::atomic<uint64_t>>(count_ / 64)) {}

  rocksdb::KeyHandle Allocate(size_t size, char **entry) override {
    const int height = RandomHeight();
    Node *node = MakeNode(height, size);
    node->position = height;
    *entry = const_cast<char *>(node->Entry());
    return node;
  }

  void Insert(rocksdb::KeyHandle handle) override {
    Node *node = static_cast<Node *>(handle);
    const int height = static_cast<int>(node->position);
    const Target target = TargetOf(node->Entry());
    node->position = target.position;
    const size_t index = IndexOf(target.position);
    Bucket bucket = BucketAt(index);
    if (bucket.tag() == Bucket::kListMax) {
      Node *head = MakeNode(kHeightMax, 0);
      head->next.store(bucket.First(), kRelaxed);
      bucket = Bucket(head, Bucket::kSkipList);
      buckets_[index].store(bucket, kRelease);
    }
    Node *path[kHeightMax];
    const Gap gap = Find(bucket, target, path);
    node->next.store(gap.after, kRelaxed);
    if (gap.before) gap.before->next.store(node, kRelease);
    if (Node *head = bucket.Head()) {
      if (!gap.before) head->next.store(node, kRelease);
      for (int level = 1; level < height; ++level) {
        node->Link(level).store(path[level]->Link(level).load(kRelaxed), kRelaxed);
        path[level]->Link(level).store(node, kRelease);
      }
      return;
    }
    buckets_[index].store(Bucket(gap.before ? bucket.First() : node, bucket.tag() + 1), kRelease);
    std::atomic<uint64_t> &word = occupied_[index / 64];
    word.store(word.load(kRelaxed) | uint64_t{1} << index % 64, kRelease);
  }

  bool Contains(const char *entry) const override {
    const Target target = TargetOf(entry);
    const Node *node = Find(BucketAt(IndexOf(target.position)), target).after;
    return node && compare_(node->Entry(), target.key) == 0;
  }

  // The public headers do not define `LookupKey`, so the base class has to unpack it. It asks for an
  // iterator and never frees that, so it is lent one on the stack.
  void Get(const rocksdb::LookupKey &key, void *argument,
           bool (*visit)(void *, const char *)) override {
    Cursor cursor(*this);
    lent_ = &cursor;
    MemTableRep::Get(key, argument, visit);
    lent_ = nullptr;
  }

  Iterator *GetDynamicPrefixIterator(rocksdb::Arena *arena) override {
    return lent_ ? std::exchange(lent_, nullptr) : GetIterator(arena);
  }

  Iterator *GetIterator(rocksdb::Arena *arena) override {
    if (!arena) return new Cursor(*this);
    return new (::operator new(sizeof(ArenaCursor))) ArenaCursor(*this);
  }

  // Everything is in RocksDB's arena, which counts it.
  size_t ApproximateMemoryUsage() override { return 0; }

 private:
  // Adjacent nodes of one bucket: `before` is less than a target, and `after` is not.
  struct Gap {
    Node *before, *after;
  };

  class Cursor : public Iterator {
   public:
    explicit Cursor(const BucketTable &table) : table_(table) {}

    bool Valid() const override { return node_; }
    const char *key() const override { return node_->Entry(); }

    void Next() override {
      // A flush may skip many overwritten entries without writing a block.
      if (++steps_ % 32 == 0) martlet_yield_in_background();
      Node *next = node_->next.load(kAcquire);
      node_ = next ? next : table_.FirstFrom(table_.IndexOf(node_->position) + 1);
      if (node_) table_.PrefetchSuccessor(*node_);
    }

    void Prev() override { node_ = table_.Before(table_.TargetOf(key())); }

    void Seek(const Slice &internal_key, const char *) override {
      const Target target(internal_key, table_.prefix_);
      const size_t index = table_.IndexOf(target.position);
      Node *after = table_.Find(table_.BucketAt(index), target).after;
      node_ = after ? after : table_.FirstFrom(index + 1);
    }

    void SeekForPrev(const Slice &internal_key, const char *) override {
      Seek(internal_key, nullptr);
      if (node_ && table_.compare_(key(), internal_key) == 0) return;
      node_ = table_.Before(Target(internal_key, table_.prefix_));
    }

    void SeekToFirst() override { node_ = table_.FirstFrom(0); }
    void SeekToLast() override { node_ = table_.LastBelow(table_.count_); }

   private:
    const BucketTable &table_;
    Node *node_ = nullptr;
    unsigned steps_ = 0;
  };

  // RocksDB destroys such an iterator without freeing it, and its `Arena` is not public. An object
  // cannot free itself in its destructor, so each frees the one that its thread destroyed before.
  class ArenaCursor final : public Cursor {
   public:
    using Cursor::Cursor;

    ~ArenaCursor() override {
      struct Free {
        void operator()(void *storage) const { ::operator delete(storage); }
      };
      static thread_local std::unique_ptr<void, Free> last;
      last.reset(this);
    }
  };

  Target TargetOf(const char *entry) const { return Target(compare_.decode_key(entry), prefix_); }
  size_t IndexOf(uint64_t position) const { return position >> shift_; }
  Bucket BucketAt(size_t index) const { return buckets_[index].load(kAcquire); }

  bool Precedes(const Node &node, const Target &target) const {
    if (node.position != target.position) return node.position < target.position;
    return compare_(node.Entry(), target.key) < 0;
  }

  // `path` receives the last node before the target on each upper level, if the bucket has those.
  Gap Find(Bucket bucket, const Target &target, Node **path = nullptr) const {
    // `limit` is known not to precede the target.
    Node *before = nullptr, *limit = nullptr;
    if (Node *const head = bucket.Head()) {
      Node *at = head;
      for (int level = kHeightMax - 1; level > 0; --level) {
        Node *next = at->Link(level).load(kAcquire);
        while (next && next != limit && Precedes(*next, target)) {
          at = next;
          next = at->Link(level).load(kAcquire);
        }
        limit = next;
        if (path) path[level] = at;
      }
      if (at != head) before = at;
    }
    Node *after = before ? before->next.load(kAcquire) : bucket.First();
    while (after && after != limit && Precedes(*after, target)) {
      before = after;
      after = after->next.load(kAcquire);
    }
    return {before, after};
  }

  // The first occupied bucket at or after `index`; `count_` if there is none.
  size_t OccupiedFrom(size_t index) const {
    for (; index < count_; index = (index | 63) + 1) {
      const uint64_t rest = occupied_[index / 64].load(kAcquire) >> index % 64;
      if (rest) return index + __builtin_ctzll(rest);
    }
    return count_;
  }

  Node *FirstFrom(size_t index) const {
    index = OccupiedFrom(index);
    return index < count_ ? BucketAt(index).First() : nullptr;
  }

  // A flush walks several memtables in turn, which leaves time for the load.
  void PrefetchSuccessor(const Node &node) const {
    const Node *next = node.next.load(kRelaxed);
    __builtin_prefetch(next ? next : FirstFrom(IndexOf(node.position) + 1));
  }

  Node *Before(const Target &target) const {
    const size_t index = IndexOf(target.position);
    Node *before = Find(BucketAt(index), target).before;
    return before ? before : LastBelow(index);
  }

  // The last node of the buckets before `end`.
  Node *LastBelow(size_t end) const {
    while (end > 0) {
      const Bucket bucket = BucketAt(--end);
      Node *const head = bucket.Head();
      Node *at = head;
      for (int level = kHeightMax - 1; at && level > 0; --level) {
        while (Node *next = at->Link(level).load(kAcquire)) at = next;
      }
      if (at == head) at = bucket.First();
      if (!at) continue;
      while (Node *next = at->next.load(kAcquire)) at = next;
      return at;
    }
    return nullptr;
  }

  int RandomHeight() {
    // Knuth's MMIX generator, whose high bits are the good ones.
    random_ = random_ * 6364136223846793005 + 1442695040888963407;
    return std::min(1 + __builtin_clzll(random_ | 1) / 2, kHeightMax);
  }

  // The arena aligns nothing.
  char *AllocateAligned(size_t size) {
    constexpr size_t kSlack = alignof(Node) - 1;
    char *start;
    MemTableRep::Allocate(size + kSlack, &start);
    return start + (-reinterpret_cast<uintptr_t>(start) & kSlack);
  }

  template <typename Element>
  Element *Make(size_t count) {
    Element *all = reinterpret_cast<Element *>(AllocateAligned(count * sizeof(Element)));
    std::uninitialized_value_construct_n(all, count);
    return all;
  }

  Node *MakeNode(int height, size_t entry_size) {
    const size_t upper = height - 1;
    auto *links = reinterpret_cast<std::atomic<Node *> *>(
        AllocateAligned(upper * sizeof(Node::next) + sizeof(Node) + entry_size));
    std::uninitialized_value_construct_n(links, upper);
    return new (links + upper) Node();
  }

  static inline thread_local Iterator *lent_ = nullptr;

  const KeyComparator &compare_;
  const std::string prefix_;
  const int shift_;
  const size_t count_;
  std::atomic<Bucket> *const buckets_;
  // A bit for each bucket, so that iterators skip empty ones quickly.
  std::atomic<uint64_t> *const occupied_;
  uint64_t random_ = 1;
};

class BucketTableFactory final : public rocksdb::MemTableRepFactory {
 public:
  static constexpr const char *kName = "martlet.BucketTable";

  BucketTableFactory(size_t memtable_size, const char *prefix) : prefix_(prefix) {
    while (bits_ < kBucketBitsMax && kBytesPerBucket << (bits_ + 1) <= memtable_size) ++bits_;
  }

  const char *Name() const override { return kName; }

  using MemTableRepFactory::CreateMemTableRep;
  MemTableRep *CreateMemTableRep(const MemTableRep::KeyComparator &compare,
                                 rocksdb::Allocator *allocator, const rocksdb::SliceTransform *,
                                 rocksdb::Logger *) override {
    return new BucketTable(compare, allocator, bits_, prefix_);
  }

 private:
  const std::string prefix_;
  int bits_ = kBucketBitsMin;
};

}  // namespace

void martlet_options_use_bucket_memtable(void *options, const char *prefix) {
  // `rocksdb_options_t` is a struct of one member, the options (db/c.cc).
  auto *all = static_cast<rocksdb::Options *>(options);
  all->memtable_factory = std::make_shared<BucketTableFactory>(all->write_buffer_size, prefix);
}
