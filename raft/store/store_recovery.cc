#include "raft/store/store_recovery.h"

#include <rocksdb/write_batch.h>

#include <cstring>

#include "raft/store/store_error.h"

namespace andyx::raft {
namespace {

std::string text_of(const StoreState& state) {
  return "round " + std::to_string(state.round) + " (term " + std::to_string(state.term) +
         ", vote " + std::to_string(state.vote) + ", last index " +
         std::to_string(state.last_index) + ")";
}

class Recovery {
 public:
  Recovery(StoreDatabase& database, const Mark& mark, const std::string& path)
      : database_(database), mark_(mark), where_("the Raft store " + path) {}

  Status replay(const std::string& copy);
  Status load_state(StoreState& state);
  Status load_pulse(Pulse& pulse);
  Status load_log(const StoreState& state, LogView& log);
  Status load_snapshot(const StoreState& state, SnapshotRow& row, SnapshotPtr& snapshot);
  Status remove_stale_snapshots(const StoreState& state);

 private:
  std::unexpected<Error> damaged(const std::string& what) const {
    return fail(ErrorCode::kCorrupt, where_ + ": " + what + ". " + kRejoin);
  }

  StoreDatabase& database_;
  const Mark mark_;
  const std::string where_;
};

// An earlier version synced a copy of the round beside the WAL, and died before the WAL had it.
Status Recovery::replay(const std::string& copy) {
  const auto row = database_.get(state_key());
  if (!row) return std::unexpected(row.error());
  const auto state = *row ? decode_state(**row) : StoreState{};
  if (copy.empty() || !state || state->round + 1 != mark_.state.round) return {};
  rocksdb::WriteBatch round(copy);
  return database_.write(round, true);
}

Status Recovery::load_state(StoreState& state) {
  const auto row = database_.get(state_key());
  if (!row) return std::unexpected(row.error());
  const auto decoded = *row ? decode_state(**row) : StoreState{};
  if (!decoded) return damaged("its state is corrupt");
  state = *decoded;
  if (state.round == 0 && mark_.state.round == 0) return damaged("its state is missing");
  if (state.round < mark_.state.round) {
    return fail(ErrorCode::kDataLoss, where_ + " was synced up to " + text_of(mark_.state) +
                                          ", but the readable data ends at " + text_of(state) +
                                          ": the rest is missing or corrupt. " + kRejoin);
  }
  if (state.round == mark_.state.round && state != mark_.state) {
    return damaged("the watermark and the database contradict each other at " + text_of(state));
  }
  return {};
}

Status Recovery::load_pulse(Pulse& pulse) {
  const auto row = database_.get(pulse_key());
  if (!row) return std::unexpected(row.error());
  const auto decoded = *row ? decode_pulse(**row) : Pulse{};
  if (!decoded) return damaged("its pulse is corrupt");
  pulse = *decoded;
  return {};
}

Status Recovery::load_log(const StoreState& state, LogView& log) {
  log.reset(state.base_index, state.base_term);
  bool follows = true;
  const Status read = database_.visit_entries(state.base_index + 1, state.last_index + 1,
                                              [&](DecodedEntry decoded) {
                                                follows = decoded.previous_term == log.last_term();
                                                if (!follows) return false;
                                                log.append(decoded.entry, 0);
                                                log.evict(0);
                                                return true;
                                              });
  if (!read) return read;
  if (!follows || log.last_term() != state.last_term) {
    return fail(ErrorCode::kDataLoss, where_ + ": the log has a gap after entry " +
                                          std::to_string(log.last_index()) +
                                          " because a write is missing. " + kRejoin);
  }
  return {};
}

Status Recovery::load_snapshot(const StoreState& state, SnapshotRow& row, SnapshotPtr& snapshot) {
  const auto loaded = std::make_shared<Snapshot>();
  snapshot = loaded;
  if (state.snapshot_index == 0) return {};
  const std::string name = "its snapshot at index " + std::to_string(state.snapshot_index);
  const std::string key = snapshot_key(state.snapshot_index);
  std::uint64_t filled = 0;
  bool found = false, whole = true;
  const Status read = database_.visit(key, [&](std::string_view at, std::string_view bytes) {
    if (!at.starts_with(key)) return false;
    if (at == key) {
      const auto decoded = decode_snapshot(bytes);
      whole = decoded.has_value();
      if (!whole) return false;
      row = *decoded;
      found = true;
      if (row.data_bytes > 0) loaded->data = SharedBytes::allocate(row.data_bytes);
      return true;
    }
    whole = found && bytes.size() <= row.data_bytes - filled;
    if (!whole) return false;
    std::memcpy(loaded->data.mutable_data() + filled, bytes.data(), bytes.size());
    filled += bytes.size();
    return true;
  });
  if (!read) return read;
  if (!found && whole) return damaged(name + " is missing");
  whole = whole && filled == row.data_bytes && row.meta.index == state.snapshot_index &&
          checksum_of(loaded->data.span()) == row.data_checksum;
  if (!whole) return damaged(name + " is corrupt");
  loaded->meta = row.meta;
  return {};
}

// Parts of a snapshot whose round never came.
Status Recovery::remove_stale_snapshots(const StoreState& state) {
  rocksdb::WriteBatch batch;
  const Status read =
      database_.visit(snapshot_prefix(), [&](std::string_view key, std::string_view) {
        if (decode_snapshot_key(key) != state.snapshot_index) {
          batch.Delete(rocksdb::Slice(key.data(), key.size()));
        }
        return true;
      });
  if (!read || batch.Count() == 0) return read;
  return database_.write(batch, mark_.fsync);
}

}  // namespace

Result<Recovered> recover_store(StoreDatabase& database, const MarkedRound& newest,
                                const std::string& path, std::uint64_t cache_bytes) {
  Recovered recovered{.log = LogView(cache_bytes)};
  Recovery recovery(database, newest.mark, path);
  Status status = recovery.replay(newest.copy);
  if (status) status = recovery.load_state(recovered.state);
  if (status) status = recovery.load_pulse(recovered.pulse);
  if (status) status = recovery.load_log(recovered.state, recovered.log);
  if (status) {
    status = recovery.load_snapshot(recovered.state, recovered.snapshot_row, recovered.snapshot);
  }
  if (status) status = recovery.remove_stale_snapshots(recovered.state);
  if (!status) return std::unexpected(status.error());
  return recovered;
}

}  // namespace andyx::raft
