// Compares the records of a partition with those of its copy. Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "protocol/batch/batch_reader.h"

namespace andyx::mirror {

struct SourceRecord {
  Offset offset = 0;
  std::int64_t time_us = 0;
  std::optional<std::string_view> key;
  std::string_view value;
  std::span<const batch::RecordHeader> headers;
};
// Visits the records of whole Kafka batches, which it does not trust, until there is an error.
Status for_each_record(ByteSpan batches, const std::function<Status(const SourceRecord&)>& visit);

struct RecordDigest {
  Offset offset = 0;
  std::uint64_t key = 0;  // a hash, or 0 without a key
  std::uint64_t content = 0;
  bool is_tombstone = false;
};

// Ignores headers with an empty name, which the copy stores but does not send to native readers.
RecordDigest digest_of(Offset offset, std::int64_t time_us, std::optional<std::string_view> key,
                       std::string_view value, std::span<const batch::RecordHeader> headers);
// Appends the digests of whole Kafka batches, which it does not trust.
Status digest_batches(ByteSpan batches, std::deque<RecordDigest>& digests);

struct Difference {
  Offset offset = 0;
  std::string_view reason;  // missing, unexpected or different
  bool operator==(const Difference&) const = default;
};

class RecordComparison {
 public:
  static constexpr std::size_t kMaxDifferences = 100;
  static constexpr std::size_t kMaxKeys = 2'000'000;

  // Each side of a compacted topic removes records at its own time, so only the last record of each
  // key must be on both. One comparison follows the keys whose hash is `share` modulo `shares`.
  explicit RecordComparison(bool compacted, std::uint64_t share = 0, std::uint64_t shares = 1)
      : compacted_(compacted), share_(share), shares_(shares) {}

  // Takes the records of the next offset. One of them can be null.
  void add(const RecordDigest* original, const RecordDigest* copy);
  // Takes a record of the source beyond the compared offsets, which may have replaced its key's.
  void add_later(const RecordDigest& original) { last_.erase(original.key); }
  // Returns true if the keys must be divided into more shares.
  bool is_full() const { return last_.size() > kMaxKeys; }
  // Returns at most kMaxDifferences, in the order of their offsets.
  std::vector<Difference> differences(bool with_missing = true) const;

 private:
  // The offsets of a key's last value. They are kNoOffset if it has none, or a tombstone.
  struct LastValue {
    Offset original = kNoOffset, copy = kNoOffset;
    // The copy's record that follows the source's last one. Compaction removes the earlier record
    // first, so the source has lost it.
    Offset lost = kNoOffset;
  };

  const bool compacted_;
  const std::uint64_t share_, shares_;
  std::unordered_map<std::uint64_t, LastValue> last_;
  std::vector<Difference> found_;
};

}  // namespace andyx::mirror
