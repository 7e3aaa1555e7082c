// Whether a topic reaches as far as a position that somebody asks for. The server takes an offset
// beyond the end as the end, which skips messages without a word.
#pragma once

#include <optional>
#include <string>

#include "andyx/admin.h"

namespace andyx::cli {

// kOffsetOutOfRange, with the offsets that there are, where `start` is an offset beyond the end of
// one of the partitions, or of `partition`. Partitions whose offsets nobody knows now pass.
Status check_start(client::Admin admin, const std::string& topic, const client::Start& start,
                   std::optional<std::uint32_t> partition = std::nullopt);

// The same of what is known already.
Status check_start(const client::TopicInfo& topic, const client::Start& start,
                   std::optional<std::uint32_t> partition = std::nullopt);

}  // namespace andyx::cli
