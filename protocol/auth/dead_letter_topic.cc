#include "protocol/auth/dead_letter_topic.h"

#include <cstddef>

#include "protocol/auth/crypto.h"
#include "protocol/base/limits.h"
#include "protocol/text/encodings.h"

namespace andyx {
namespace {

// Stored topics have names in this format, so these values must never change.
constexpr std::size_t kPrefixBytes = 89;
constexpr std::string_view kHashSeparator = "..";
constexpr std::size_t kHashDigits = 32;
constexpr std::size_t kMaxStemBytes = kPrefixBytes + kHashSeparator.size() + kHashDigits;
static_assert(kMaxStemBytes + kDeadLetterSuffix.size() <= limits::kMaxNameBytes);

constexpr std::string_view kHexDigits = "0123456789abcdef";

std::string_view last_part(std::string_view topic) { return topic.substr(topic.rfind('/') + 1); }

}  // namespace

std::string dead_letter_topic(std::string_view topic) {
  const std::string_view name = last_part(topic);
  const bool too_long = name.size() > kMaxStemBytes && name.size() <= limits::kMaxTopicNameBytes;
  if (!too_long && !shortened_name_prefix(name))
    return std::string(topic).append(kDeadLetterSuffix);
  std::string dead(topic.substr(0, topic.size() - name.size() + kPrefixBytes));
  dead += kHashSeparator;
  dead += to_hex(auth::sha256(name)).substr(0, kHashDigits);
  return dead.append(kDeadLetterSuffix);
}

std::optional<std::string_view> shortened_name_prefix(std::string_view stem) {
  const std::string_view name = last_part(stem);
  if (name.size() != kMaxStemBytes || !name.substr(kPrefixBytes).starts_with(kHashSeparator) ||
      name.find_first_not_of(kHexDigits, kMaxStemBytes - kHashDigits) != std::string_view::npos)
    return std::nullopt;
  return stem.substr(0, stem.size() - name.size() + kPrefixBytes);
}

}  // namespace andyx
