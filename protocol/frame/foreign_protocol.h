// Somebody who took our port for that of another protocol, told from the first bytes. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "protocol/base/shared_bytes.h"
#include "protocol/frame/frame_writer.h"

namespace andyx::frame {

enum class ForeignProtocol : std::uint8_t { kHttp, kTls, kKafka };
inline constexpr std::size_t kForeignProtocols = 3;

// For bytes that are no frame. Nothing: they tell nothing.
std::optional<ForeignProtocol> foreign_protocol(ByteSpan first_bytes);

Error mistake_of(ForeignProtocol protocol);  // what went wrong, and what to do

// A response that clients of HTTP show.
OutFrame http_refusal(std::string_view text);

}  // namespace andyx::frame
