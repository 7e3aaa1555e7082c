// Serves the frame NodeCall, which carries every call that is new since 0.4.0.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/base/shared_bytes.h"
#include "server/api/admission.h"
#include "server/runtime/done.h"

namespace andyx::server {

// Calls `done` on any thread with the encoded response. An unknown id is kUnsupportedVersion.
void serve_shared_call(FromNode admitted, std::uint16_t id, ByteSpan request,
                       Done<std::string> done);

}  // namespace andyx::server
