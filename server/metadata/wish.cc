#include "server/metadata/wish.h"

#include <string>

#include "protocol/base/limits.h"
#include "server/core/metadata/struct_table.h"

namespace andyx::server {

std::vector<std::uint8_t> encode_wish(const Wish& wish) {
  flatbuffers::FlatBufferBuilder out;
  const auto [number, members] = table::write_alternative<table::Format::kProposal>(out, wish);
  out.Finish(wire::CreateWish(out, kWishVersion, number, members.o));
  return {out.GetBufferPointer(), out.GetBufferPointer() + out.GetSize()};
}

Result<Wish> decode_wish(ByteSpan bytes) {
  const auto damaged = [] {
    return fail(ErrorCode::kBadArgument,
                "a metadata change that another node forwarded is malformed",
                "Try again. If the error persists, report it together with the logs of "
                "both nodes.");
  };
  const std::vector<std::uint8_t> aligned(bytes.begin(), bytes.end());
  flatbuffers::Verifier verifier(aligned.data(), aligned.size(), limits::kFrameVerifyDepth,
                                 limits::kFrameVerifyTables);
  if (!verifier.VerifyBuffer<wire::Wish>()) return damaged();
  const wire::Wish& from = *flatbuffers::GetRoot<wire::Wish>(aligned.data());
  const bool known = from.number() > 0 && from.number() <= Wish::kAlternatives;
  if (from.version() > kWishVersion || !known) {
    return fail(ErrorCode::kUnsupportedVersion,
                "another node forwarded a metadata change that this node does not "
                "support (format version " +
                    std::to_string(from.version()) + ")",
                "Upgrade all nodes of the cluster, then try again.");
  }
  auto wish = table::read_alternative<table::Format::kProposal, Wish>(verifier, from.number(),
                                                                      *from.members());
  if (!wish) return damaged();
  return std::move(*wish);
}

}  // namespace andyx::server
