#include "protocol/frame/frame_verify.h"

#include <cassert>
#include <cstring>
#include <string>

#include "frame_generated.h"
#include "protocol/base/limits.h"
#include "protocol/frame/frame_prefix.h"

namespace andyx::frame {
namespace {

// Bounded by limits.h; nested buffers do not occur in the schemas.
constexpr flatbuffers::Verifier::Options kOptions{.max_depth = limits::kFrameVerifyDepth,
                                                  .max_tables = limits::kFrameVerifyTables,
                                                  .check_alignment = true,
                                                  .check_nested_flatbuffers = false};

bool is_valid(ByteSpan bytes) {
  // The verifier checks alignment relative to the buffer's start, which FrameReader aligns.
  assert(reinterpret_cast<std::uintptr_t>(bytes.data()) % 8 == 0);
  if (bytes.size() < kPrefixBytes || bytes.size() > kPrefixBytes + limits::kMaxFrameBytes)
    return false;
  // FlatBuffers 23.5 and later let a prefix pass that says less than there is.
  flatbuffers::uoffset_t length;
  std::memcpy(&length, bytes.data(), kPrefixBytes);
  if (flatbuffers::EndianScalar(length) != bytes.size() - kPrefixBytes) return false;
  flatbuffers::Verifier verifier(bytes.data(), bytes.size(), kOptions);
  return protocol::VerifySizePrefixedFrameBuffer(verifier);
}

}  // namespace

Result<const protocol::Frame*> verify_frame(ByteSpan bytes) {
  if (!is_valid(bytes)) {
    return fail(ErrorCode::kBadFrame, "a frame of " + std::to_string(bytes.size()) +
                                          " bytes failed FlatBuffers verification");
  }
  const auto* const root = protocol::GetSizePrefixedFrame(bytes.data());
  const auto type = root->body_type();
  // The verifier lets an unknown type and a null body pass.
  if (type <= protocol::Body::NONE || type > protocol::Body::MAX) {
    return fail(ErrorCode::kUnknownBody,
                "frame body type " + std::to_string(static_cast<int>(type)) + " is unknown");
  }
  if (root->body() == nullptr) {
    return fail(ErrorCode::kUnknownBody, std::string("the frame has type ") +
                                             protocol::EnumNameBody(type) + ", but no body");
  }
  return root;
}

}  // namespace andyx::frame
