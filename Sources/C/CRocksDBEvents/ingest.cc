#include "ingest.h"

#include <cstdint>
#include <memory>

#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/sst_partitioner.h>

#include "status.hh"

namespace {

using rocksdb::PartitionerResult;
using rocksdb::Slice;

// Ends a table before a part of the ring that has no keys: see the header.
class GapCutter final : public rocksdb::SstPartitioner {
 public:
  static constexpr const char *kName = "martlet.GapCutter";

  const char *Name() const override { return kName; }

  PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest &request) override {
    const bool is_gap = Part(*request.current_user_key) > Part(*request.prev_user_key) + 1;
    return is_gap && request.current_output_file_size >= kTableBytesMin ? rocksdb::kRequired
                                                                        : rocksdb::kNotRequired;
  }

  // What lies over a gap is cut by the next merge, which tables that do not fit bring about.
  bool CanDoTrivialMove(const Slice &, const Slice &) override { return true; }

 private:
  // A few keys have gaps everywhere.
  static constexpr uint64_t kTableBytesMin = 64 << 10;

  // One of 1,024, so a level gets 512 more tables at most. A key begins with its position.
  static unsigned Part(const Slice &key) {
    if (key.size() < 2) return 0;
    return static_cast<uint8_t>(key[0]) << 2 | static_cast<uint8_t>(key[1]) >> 6;
  }
};

class GapCutterFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char *Name() const override { return GapCutter::kName; }

  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context &) const override {
    return std::make_unique<GapCutter>();
  }
};

}  // namespace

// The C API's types are structs of one member, the options (db/c.cc).

void martlet_options_leave_gaps(void *options) {
  static_cast<rocksdb::Options *>(options)->sst_partitioner_factory =
      std::make_shared<GapCutterFactory>();
}

void martlet_ingest_options_leave_file(void *options) {
  static_cast<rocksdb::IngestExternalFileOptions *>(options)->write_global_seqno = false;
}

struct martlet_table_builder {
  rocksdb::SstFileWriter writer;
  rocksdb::Status status;
};

martlet_table_builder_t *martlet_table_builder_create(void *database, const char *path) {
  const rocksdb::Options options = (*static_cast<rocksdb::DB **>(database))->GetOptions();
  auto *builder = new martlet_table_builder_t{
      {rocksdb::EnvOptions(options), options, nullptr, /*invalidate_page_cache=*/false}, {}};
  builder->status = builder->writer.Open(path);
  return builder;
}

void martlet_table_builder_destroy(martlet_table_builder_t *builder) { delete builder; }

void martlet_table_builder_add(martlet_table_builder_t *builder, const char *key, size_t key_size,
                               const char *value, size_t value_size) {
  if (builder->status.ok()) {
    builder->status = builder->writer.Put({key, key_size}, {value, value_size});
  }
}

uint64_t martlet_table_builder_size(martlet_table_builder_t *builder) {
  return builder->writer.FileSize();
}

char *martlet_table_builder_finish(martlet_table_builder_t *builder) {
  if (builder->status.ok()) builder->status = builder->writer.Finish();
  return ErrorText(builder->status);
}
