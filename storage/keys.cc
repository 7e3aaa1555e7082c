#include "storage/keys.h"

#include <xxhash.h>

#include <algorithm>

#include "protocol/batch/batch_format.h"
#include "storage/row_codec.h"

namespace andyx::storage {

std::string encode_key(const BatchKey& key) {
  std::string out;
  out.reserve(kBatchKeyBytes);
  put_big(out, key.generation);
  put_big(out, key.log);
  put_big(out, key.last_offset);
  return out;
}

std::optional<BatchKey> decode_batch_key(std::string_view bytes) {
  if (bytes.size() != kBatchKeyBytes) return {};
  return BatchKey{.generation = get_big<Generation>(bytes, 0),
                  .log = get_big<LogId>(bytes, 4),
                  .last_offset = get_big<Offset>(bytes, 8)};
}

std::string encode_place(const Place& place) {
  return pack(place.file, place.record, place.at, place.size, place.head_check);
}

std::optional<Place> decode_place(std::string_view row) {
  Place place;
  if (!unpack(row, place.file, place.record, place.at, place.size, place.head_check) &&
      !unpack(row, place.file, place.record, place.at, place.size)) {
    return {};
  }
  return place;
}

std::uint32_t head_check(ByteSpan batch) {
  const auto check = static_cast<std::uint32_t>(
      XXH3_64bits(batch.data(), std::min(batch.size(), batch::at::kCompression)));
  return check == 0 ? 1 : check;
}

bool head_is_whole(const Place& place, ByteSpan batch) {
  return place.head_check == 0 || place.head_check == head_check(batch);
}

std::string run_key(Generation generation, LogId log, Offset first) {
  return encode_key({generation, log, first});
}

std::string run_prefix(Generation generation) {
  std::string out;
  put_big(out, generation);
  return out;
}

std::string run_prefix(Generation generation, LogId log) {
  std::string out = run_prefix(generation);
  put_big(out, log);
  return out;
}

std::string encode_run(const Run& run) {
  const std::string row =
      pack(run.end, run.first_append_time_us, run.last_append_time_us, run.bytes);
  return run.max_time_us == kUnknownMaxTime ? row : row + pack(run.max_time_us);
}

std::optional<RunRow> decode_run(std::string_view key, std::string_view row) {
  const auto parts = decode_batch_key(key);
  if (!parts) return {};
  RunRow out{.log = parts->log,
             .run = {.generation = parts->generation, .first = parts->last_offset}};
  Run& run = out.run;
  const bool decoded =
      unpack(row, run.end, run.first_append_time_us, run.last_append_time_us, run.bytes,
             run.max_time_us) ||
      unpack(row, run.end, run.first_append_time_us, run.last_append_time_us, run.bytes);
  if (!decoded || run.end <= run.first) return {};
  return out;
}

std::string tagged_key(char tag, std::uint32_t id) {
  std::string out(1, tag);
  put_big(out, id);
  return out;
}

std::string round_key() { return std::string(1, kRoundTag); }

std::optional<std::uint32_t> decode_tagged_key(std::string_view key) {
  if (key.size() != 5) return {};
  return get_big<std::uint32_t>(key, 1);
}

std::string encode_row(const Head& head) {
  return pack(head.start, head.end, head.last_epoch, head.last_append_time_us, head.bytes);
}

std::string encode_row(const Sealed& sealed) {
  return pack(sealed.batches, sealed.bytes, sealed.first_file, sealed.last_file,
              sealed.last_file_bytes);
}

std::string encode_row(const Round& round) {
  return pack(round.number, round.generation, round.generation_batches, round.generation_bytes,
              round.total_batches, round.total_bytes);
}

std::string encode_row(const ScrubRow& scrub) {
  return pack(scrub.next, scrub.begun_us, scrub.scrubbed_us);
}

std::string encode_row(const ErasureRow& erasure) {
  return pack(erasure.period_start_us, erasure.erased_until_us);
}

std::string encode_row(std::uint64_t number) { return pack(number); }

bool decode_row(std::string_view row, Head& head) {
  return unpack(row, head.start, head.end, head.last_epoch, head.last_append_time_us, head.bytes);
}

bool decode_row(std::string_view row, Sealed& sealed) {
  return unpack(row, sealed.batches, sealed.bytes, sealed.first_file, sealed.last_file,
                sealed.last_file_bytes) ||
         unpack(row, sealed.batches, sealed.bytes);  // of a version before 3
}

bool decode_row(std::string_view row, Round& round) {
  return unpack(row, round.number, round.generation, round.generation_batches,
                round.generation_bytes, round.total_batches, round.total_bytes);
}

bool decode_row(std::string_view row, ScrubRow& scrub) {
  return unpack(row, scrub.next, scrub.begun_us, scrub.scrubbed_us);
}

bool decode_row(std::string_view row, ErasureRow& erasure) {
  return unpack(row, erasure.period_start_us, erasure.erased_until_us);
}

bool decode_row(std::string_view row, std::uint64_t& number) { return unpack(row, number); }

std::string encode_row(const std::vector<LostStretch>& lost) {
  std::string out;
  for (const LostStretch& each : lost)
    out += pack(each.from, each.to, each.epoch, each.append_time_us);
  return out;
}

bool decode_row(std::string_view row, LogId log, std::vector<LostStretch>& lost) {
  constexpr std::size_t kBytes = 2 * sizeof(Offset) + sizeof(MainEpoch) + sizeof(TimeUs);
  for (; !row.empty(); row.remove_prefix(kBytes)) {
    LostStretch each{.log = log};
    if (!unpack(row.substr(0, kBytes), each.from, each.to, each.epoch, each.append_time_us))
      return false;
    lost.push_back(each);
  }
  return true;
}

}  // namespace andyx::storage
