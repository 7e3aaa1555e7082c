// Reads and writes whole objects. Thread: any but a loop, because the calls block.
#pragma once

#include <fmt/format.h>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include "protocol/base/limits.h"
#include "protocol/base/try.h"
#include "server/core/backup/chunk_index.h"
#include "server/core/backup/object_encoding.h"
#include "server/objects/object_store.h"

namespace andyx::server {

// The error is retriable, so that no reader skips the messages.
inline std::unexpected<Error> unusable_object(const std::string& key, std::string_view why) {
  return fail(
      ErrorCode::kObjectStoreUnavailable, fmt::format("cannot use the object {}: {}", key, why),
      "Check that this is the right store, and that no lifecycle rule deletes objects. Put the object back from a copy of the store.");
}

inline Result<SharedBytes> get_existing(ObjectStore& store, const std::string& key) {
  auto found = store.get(key, std::nullopt);
  ANDYX_TRY(found);
  if (!*found) return unusable_object(key, "it is missing");
  return std::move(**found);
}

// Returns where the span's last chunk has its footer, or nothing if its size is not known.
inline std::optional<ByteRange> footer_range(const ChunkSpan& span) {
  constexpr std::uint64_t kMaxFooterBytes = 64 * limits::kMiB;
  if (span.level != 0 || span.end_byte == span.first_byte) return std::nullopt;
  return ByteRange{span.end_byte - span.first_byte, kMaxFooterBytes};
}

template <typename T>
Result<T> get_object(ObjectStore& store, const std::string& key) {
  const auto bytes = get_existing(store, key);
  ANDYX_TRY(bytes);
  auto value = decode_object<T>(bytes->span());
  if (!value) return unusable_object(key, value.error().message);
  return value;
}

inline Status put_bytes(ObjectStore& store, const std::string& key, const SharedBytes& bytes) {
  return store.put(key, std::span(&bytes, 1));
}

// Calls `visit(object)` for each object in `folder` whose key is greater than `after`.
Status list_all(ObjectStore& store, const std::string& folder, std::string after, auto visit) {
  while (true) {
    const auto page = store.list(folder, after);
    ANDYX_TRY(page);
    if (page->empty()) return {};
    for (const ListedObject& object : *page) visit(object);
    after = page->back().key;
  }
}

}  // namespace andyx::server
