#include "server/stores/odbc_store.h"

#include <optional>
#include <utility>
#include <vector>

#include "protocol/base/limits.h"
#include "protocol/text/numbers.h"
#include "server/core/metadata/uuid.h"
#include "server/stores/snapshot_upload.h"

namespace andyx::server {
namespace {

constexpr std::size_t kRowsAtOnce = 100;  // that one statement inserts

// SQL Server accepts 2,100 parameters in a batch, of which its drivers need a few.
static_assert(limits::kMaxMetadataAppendEntries < 2'000);

std::uint64_t number(const std::string& text) { return leading_number<std::uint64_t>(text); }

class OdbcStore final : public MetadataStore {
 public:
  OdbcStore(SqlTarget target, std::string cluster)
      : session_(std::move(target), /*gives_advice=*/!cluster.empty()),
        cluster_(std::move(cluster)) {}

  Status connect() override {
    if (auto connected = session_.connect(); !connected) return connected;
    if (cluster_.empty() || has_row_) return {};
    Status created = create_row();
    has_row_ = created.has_value();
    return created;
  }

  Result<StoreHead> head() override {
    auto found = select(
        "SELECT format_version, token, epoch, holder, ttl_ms, beats, start_position, end_position, "
        "snapshot_position FROM andyx_metadata WHERE cluster_id = ?",
        {cluster_});
    if (!found) return std::unexpected(found.error());
    has_row_ = !found->rows.empty();  // otherwise, the next call finds an empty store
    if (!has_row_)
      return fail(ErrorCode::kDataLoss,
                  name() + ": this cluster's row is missing from the table andyx_metadata");
    const auto& row = found->rows.front();
    if (number(row[0]) > kMetadataStoreFormat) {
      return fail(ErrorCode::kUnsupportedVersion,
                  name() + " contains metadata in format " + row[0] +
                      ", which a later version wrote; this version supports format " +
                      std::to_string(kMetadataStoreFormat),
                  "Upgrade this node.");
    }
    StoreHead head;
    head.claim = {.token = row[1],
                  .epoch = number(row[2]),
                  .holder = static_cast<NodeId>(number(row[3])),
                  .ttl_ms = static_cast<std::uint32_t>(number(row[4]))};
    head.beats = number(row[5]);
    head.start = number(row[6]);
    head.end = number(row[7]);
    if (number(row[8]) > 0) head.snapshot = number(row[8]) - 1;
    return head;
  }

  Result<bool> claim(const std::string& seen, const StoreClaim& next) override {
    return change(
        "UPDATE andyx_metadata SET token = ?, epoch = ?, holder = ?, ttl_ms = ? "
        "WHERE cluster_id = ? AND token = ?",
        {next.token, next.epoch, std::uint64_t{next.holder}, std::uint64_t{next.ttl_ms}, cluster_,
         seen});
  }

  Result<bool> beat(const std::string& token) override {
    return change("UPDATE andyx_metadata SET beats = beats + 1 WHERE cluster_id = ? AND token = ?",
                  {cluster_, token});
  }

  // The row of the cluster is locked by the first statement: of two writers one comes second.
  Result<bool> append(Position expected, const std::string& token,
                      const std::vector<EntryBytes>& entries) override {
    if (auto connected = connect(); !connected) return std::unexpected(connected.error());
    std::vector<SqlStep> steps;
    steps.push_back(
        {"UPDATE andyx_metadata SET end_position = ? "
         "WHERE cluster_id = ? AND token = ? AND end_position = ?",
         {expected + entries.size(), cluster_, token, expected},
         1});
    // With three parameters for each entry, a batch would have too many.
    const bool variables = session_.uses_batches();
    if (variables)
      steps.push_back(
          {"DECLARE @cluster VARCHAR(32) = ?, @first BIGINT = ?", {cluster_, expected}});
    for (std::size_t i = 0; i < entries.size(); ++i) {
      if (i % kRowsAtOnce == 0) {
        steps.push_back(
            {"INSERT INTO andyx_metadata_entries (cluster_id, entry_position, entry) VALUES ", {}});
      } else {
        steps.back().sql += ", ";
      }
      SqlStep& insert = steps.back();
      insert.sql += variables ? "(@cluster, @first + " + std::to_string(i) + ", ?)" : "(?, ?, ?)";
      if (!variables) insert.values.insert(insert.values.end(), {cluster_, expected + i});
      insert.values.emplace_back(SqlBytes(entries[i].begin(), entries[i].end()));
    }
    return transact(steps);
  }

  Result<std::vector<EntryBytes>> read(Position from, std::uint32_t count) override {
    auto found = select(
        "SELECT entry_position, entry FROM andyx_metadata_entries "
        "WHERE cluster_id = ? AND entry_position >= ? AND entry_position < ? "
        "ORDER BY entry_position",
        {cluster_, from, from + count});
    if (!found) return std::unexpected(found.error());
    std::vector<EntryBytes> entries;
    for (const auto& row : found->rows) {
      if (number(row[0]) != from + entries.size()) break;
      entries.emplace_back(row[1].begin(), row[1].end());
    }
    return entries;
  }

  // The parts are stored under a random negative position until they are published. A new upload
  // deletes all earlier ones, so that abandoned parts do not accumulate.
  Status put_part(Position snapshot, std::uint64_t number, const EntryBytes& part) override {
    if (number == 0) {
      upload_ = {.position = snapshot, .id = Uuid::random().lo | (std::uint64_t{1} << 63) | 1};
      const auto deleted = transact(
          {{"DELETE FROM andyx_metadata_snapshots WHERE cluster_id = ? AND snapshot_position < 0",
            {cluster_}}});
      if (!deleted) return whole(deleted);
    }
    if (!upload_.continues_with(snapshot, number)) return upload_lost(name());
    const auto inserted =
        transact({{"INSERT INTO andyx_metadata_snapshots "
                   "(cluster_id, snapshot_position, part, part_bytes) VALUES (?, ?, ?, ?)",
                   {cluster_, upload_.id, number, SqlBytes(part.begin(), part.end())}}});
    if (inserted) upload_.add(part);
    return whole(inserted);
  }

  // 0 stands for none in the table, so positions there are one higher.
  Status put_snapshot(Position snapshot) override {
    if (!upload_.is_complete(snapshot)) return upload_lost(name());
    const auto published = transact({{"UPDATE andyx_metadata SET snapshot_position = ? "
                                      "WHERE cluster_id = ? AND snapshot_position < ?",
                                      {snapshot + 1, cluster_, snapshot + 1},
                                      1},
                                     {"DELETE FROM andyx_metadata_snapshots WHERE cluster_id = ? "
                                      "AND snapshot_position BETWEEN 0 AND ?",
                                      {cluster_, snapshot + 1}},
                                     publish_upload()});
    if (!published || *published) return whole(published);
    const auto discarded = transact(
        {{"DELETE FROM andyx_metadata_snapshots WHERE cluster_id = ? AND snapshot_position = ?",
          {cluster_, upload_.id}}});
    if (!discarded) return whole(discarded);
    const auto now = head();
    if (!now) return std::unexpected(now.error());
    return now->snapshot >= snapshot ? Status{} : upload_lost(name());
  }

  Status begin_anew(const StoreClaim& claim, Position snapshot,
                    const std::optional<StoreHead>& seen) override {
    if (!upload_.is_complete(snapshot)) return upload_lost(name());
    const std::uint64_t none = 0, position = snapshot + 1;
    SqlStep replace{
        "UPDATE andyx_metadata SET token = ?, epoch = ?, holder = ?, ttl_ms = ?, beats = ?, "
        "start_position = ?, end_position = ?, snapshot_position = ? WHERE cluster_id = ?",
        {claim.token, claim.epoch, std::uint64_t{claim.holder}, std::uint64_t{claim.ttl_ms}, none,
         snapshot, snapshot, position, cluster_},
        1};
    if (seen) {
      replace.sql += " AND token = ? AND end_position = ?";
      replace.values.insert(replace.values.end(), {seen->claim.token, seen->end});
    }
    const auto begun = transact(
        {replace,
         {"DELETE FROM andyx_metadata_entries WHERE cluster_id = ?", {cluster_}},
         {"DELETE FROM andyx_metadata_snapshots WHERE cluster_id = ? AND snapshot_position <> ?",
          {cluster_, upload_.id}},
         publish_upload()});
    return !begun || *begun ? whole(begun) : upload_lost(name());
  }

  Result<std::optional<ImageSnapshotBytes>> get_snapshot() override {
    const auto now = head();
    if (!now) return std::unexpected(now.error());
    if (!now->snapshot) return std::nullopt;
    ImageSnapshotBytes snapshot{*now->snapshot, {}};
    for (std::uint64_t part = 0;; ++part) {
      const auto found = select(
          "SELECT part_bytes FROM andyx_metadata_snapshots "
          "WHERE cluster_id = ? AND snapshot_position = ? AND part = ?",
          {cluster_, snapshot.position + 1, part});
      if (!found) return std::unexpected(found.error());
      if (found->rows.empty())  // a newer one has come meanwhile
        return fail(ErrorCode::kUnreachable, "the snapshot was replaced while it was being read");
      const std::string bytes = found->text();
      snapshot.bytes.insert(snapshot.bytes.end(), bytes.begin(), bytes.end());
      if (bytes.size() < kSnapshotPartBytes) return snapshot;
    }
  }

  Status trim(Position before) override {
    const auto trimmed = transact(
        {{"UPDATE andyx_metadata SET start_position = ? WHERE cluster_id = ? AND start_position < ?",
          {before, cluster_, before},
          1},
         {"DELETE FROM andyx_metadata_entries WHERE cluster_id = ? AND entry_position < ?",
          {cluster_, before}}});
    return trimmed ? Status{} : std::unexpected(trimmed.error());
  }

  std::string name() const override { return session_.name() + " through ODBC"; }
  std::string worth() const override {
    return std::string(session_.is_verified() ? "" : kAssumedDurable) +
           "as durable as that database's commits; a failover to a lagging database "
           "replica can lose committed metadata";
  }

 private:
  Status create_row() {
    const auto count = [this] {
      return session_.select("SELECT COUNT(*) FROM andyx_metadata WHERE cluster_id = ?",
                             {cluster_});
    };
    const auto before = count();
    if (!before) return std::unexpected(before.error());
    if (before->text() != "0") return {};
    const std::uint64_t none = 0;
    const auto inserted = session_.transact(
        {{"INSERT INTO andyx_metadata (cluster_id, format_version, token, epoch, holder, ttl_ms, "
          "beats, start_position, end_position, snapshot_position) "
          "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
          {cluster_, std::uint64_t{kMetadataStoreFormat}, std::string(), none, none, none, none,
           none, none, none}}});
    if (inserted) return {};
    // Another node may have inserted the row in the meantime.
    const auto after = count();
    return after && after->text() != "0" ? Status{} : whole(inserted);
  }

  // Fails the transaction unless every part of the upload still exists.
  SqlStep publish_upload() const {
    return {
        "UPDATE andyx_metadata_snapshots SET snapshot_position = ? "
        "WHERE cluster_id = ? AND snapshot_position = ?",
        {upload_.position + 1, cluster_, upload_.id},
        static_cast<std::int64_t>(upload_.parts)};
  }

  Result<SqlResult> select(const std::string& sql, const std::vector<SqlValue>& values) {
    if (auto connected = connect(); !connected) return std::unexpected(connected.error());
    return session_.select(sql, values);
  }

  Result<bool> change(const std::string& sql, std::vector<SqlValue> values) {
    return transact({{sql, std::move(values), 1}});
  }

  static Status whole(const Result<bool>& done) {
    return done ? Status{} : std::unexpected(done.error());
  }

  Result<bool> transact(const std::vector<SqlStep>& steps) {
    if (auto connected = connect(); !connected) return std::unexpected(connected.error());
    return session_.transact(steps);
  }

  SqlSession session_;
  const std::string cluster_;
  bool has_row_ = false;
  SnapshotUpload upload_;
};

}  // namespace

std::unique_ptr<MetadataStore> make_odbc_store(SqlTarget target, std::string cluster) {
  return std::make_unique<OdbcStore>(std::move(target), std::move(cluster));
}

Result<std::string> odbc_store_schema(const SqlTarget& target) {
  const auto database = open_sql_database(target);
  if (!database) return std::unexpected(database.error());
  const auto dialect = find_sql_dialect((*database)->product());
  if (!dialect) return std::unexpected(dialect.error());
  std::string text, grants = "-- If Andy X connects as a different user, also run:\n";
  for (const SqlTable& table : metadata_tables(*dialect)) {
    text += table.create + ";\n";
    grants += "-- GRANT SELECT, INSERT, UPDATE, DELETE ON " + table.name + " TO ...;\n";
  }
  return text + grants;
}

}  // namespace andyx::server
