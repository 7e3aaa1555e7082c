#include "storage/index/index_rows.h"

#include "storage/row_codec.h"

namespace andyx::storage {

std::string log_index_prefix() { return run_prefix(0); }

// The level precedes the log, so that the few summaries share blocks and stay in the cache.
std::string node_prefix(LogId log, std::uint8_t level) {
  std::string key = log_index_prefix() + 'N' + static_cast<char>(level);
  put_big(key, log);
  return key;
}

std::string node_key(LogId log, std::uint8_t level, Offset end) {
  std::string key = node_prefix(log, level);
  put_big(key, end);
  return key;
}

std::string encode_node(const Run& run) {
  return pack(run.generation, run.first, run.first_append_time_us, run.last_append_time_us,
              run.bytes, run.max_time_us);
}

std::optional<Run> decode_node(std::string_view key, std::string_view row) {
  Run run{.end = get_big<Offset>(key, key.size() - sizeof(Offset))};
  const bool decoded = unpack(row, run.generation, run.first, run.first_append_time_us,
                              run.last_append_time_us, run.bytes, run.max_time_us);
  return decoded && run.first < run.end ? std::optional(run) : std::nullopt;
}

std::string usage_prefix() { return log_index_prefix() + 'U'; }

std::string usage_key(Generation generation) { return usage_prefix() + run_prefix(generation); }

std::string encode_usage(const Usage& usage) {
  return pack(usage.live_bytes, usage.runs, usage.erased_at);
}

bool decode_usage(std::string_view key, std::string_view row, std::map<Generation, Usage>& all) {
  Usage& usage = all[get_big<Generation>(key, key.size() - sizeof(Generation))];
  return unpack(row, usage.live_bytes, usage.runs, usage.erased_at);
}

std::string indexed_through_key() { return log_index_prefix() + 'T'; }

}  // namespace andyx::storage
