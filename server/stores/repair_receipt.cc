#include "server/stores/repair_receipt.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include "server/core/metadata/uuid.h"

namespace andyx::server {
namespace {

constexpr std::uint32_t kRepairClaimMs = 2'000;
// The token has the usual 32 characters: this mark, the found version, and random digits. All other
// tokens are hexadecimal.
constexpr char kRepairMark = 'r';
constexpr std::size_t kFoundDigits = 16, kRepairTokenSize = 32;

}  // namespace

StoreClaim RepairReceipt::claim_for(NodeId node, ControllerEpoch epoch, Position found) {
  std::string token =
      fmt::format("{}{:0{}x}{}", kRepairMark, found, kFoundDigits, Uuid::random().text());
  token.resize(kRepairTokenSize);
  return {.token = std::move(token), .epoch = epoch, .holder = node, .ttl_ms = kRepairClaimMs};
}

std::optional<Position> RepairReceipt::found_version(const std::string& token) {
  if (token.size() != kRepairTokenSize || token.front() != kRepairMark) return std::nullopt;
  Position found = 0;
  std::from_chars(&token[1], &token[1 + kFoundDigits], found, 16);
  return found;
}

std::optional<Position> RepairReceipt::on_claim(const std::string& seen, const StoreClaim& next,
                                                const Result<bool>& outcome) {
  const auto found = found_version(seen);
  if (!found) return std::nullopt;
  if (outcome == true) {
    unconfirmed_.reset();
    return found;
  }
  if (!outcome && perhaps_done(outcome.error().code)) unconfirmed_ = Attempt{seen, next};
  return std::nullopt;
}

// Whichever claim replaces that of a repair has the next epoch. If the store has moved on from that
// epoch too, the winner is unknown, and a second report does less harm than none.
std::optional<Position> RepairReceipt::on_head(const StoreHead& head) {
  if (!unconfirmed_ || head.claim.token == unconfirmed_->seen) return std::nullopt;
  const Attempt attempt = *std::exchange(unconfirmed_, std::nullopt);
  const bool another_has_won =
      head.claim.epoch == attempt.next.epoch && head.claim.holder != attempt.next.holder;
  return another_has_won ? std::nullopt : found_version(attempt.seen);
}

}  // namespace andyx::server
