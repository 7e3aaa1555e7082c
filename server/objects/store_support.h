// The limits and errors that all object stores share. Thread: any.
#pragma once

#include <algorithm>
#include <string_view>

#include "server/objects/object_store.h"

namespace andyx::server::objects {

inline constexpr std::uint64_t kMaxObjectBytes = std::uint64_t{1} << 30;
inline constexpr std::size_t kPageObjects = 1000;

inline std::unexpected<Error> unavailable(std::string message, std::string remedy = {}) {
  return fail(ErrorCode::kObjectStoreUnavailable, std::move(message), std::move(remedy));
}

// Returns a failure that repeating the call does not end. See is_transient().
inline std::unexpected<Error> refusal(std::string message, std::string remedy = {}) {
  auto failure = unavailable(std::move(message), std::move(remedy));
  failure.error().refused = true;
  return failure;
}

inline std::unexpected<Error> canceled() {
  return refusal("the object store request was canceled");
}

// Returns whether `text` consists of ASCII letters, digits and characters of `others`.
inline bool is_alphanumeric_or(std::string_view text, std::string_view others) {
  return std::ranges::all_of(text, [&](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           others.contains(c);
  });
}

inline bool is_key(std::string_view key) {
  return !key.empty() && !key.starts_with('/') && !key.ends_with('/') && !key.contains("//") &&
         is_alphanumeric_or(key, "-/");
}

// Keys also come from stored objects, so an invalid one is an error and not a failed assertion.
inline Status check_key(std::string_view key) {
  if (is_key(key)) return {};
  return refusal("'" + std::string(key) + "' is not a valid object key");
}

inline Status check_folder(std::string_view folder) {
  if (folder.ends_with('/')) return check_key(folder.substr(0, folder.size() - 1));
  return refusal("the folder '" + std::string(folder) + "' does not end with a slash");
}

}  // namespace andyx::server::objects
