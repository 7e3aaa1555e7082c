#include "server/http/messages/search_governor.h"

#include <fmt/format.h>

#include <algorithm>

namespace andyx::server::http {
namespace {

// The share of a busy node's time that searches get.
constexpr std::uint64_t kBusyPercentPerCore = 3;
// A node is busy if it stores at least this much.
constexpr double kBusyBytesPerSecond = 2e6, kBusySyncsPerSecond = 200;
constexpr std::uint64_t kBusySampleUs = 100'000;
// One slow sync must not make a busy node look idle.
constexpr std::uint64_t kStaysBusyUs = 1'000'000;
// A search that took longer was waiting, for a quota or a failover, rather than working.
constexpr std::uint64_t kMaxChargedWorkUs = 25'000;

}  // namespace

SearchGovernor::SearchGovernor(std::size_t cores)
    : busy_percent_(std::clamp<std::uint64_t>(cores * kBusyPercentPerCore, 1, 100)) {}

Result<SearchGovernor::Ticket> SearchGovernor::admit(const std::string& user) {
  std::erase_if(running_, [](const auto& ticket) { return ticket.expired(); });
  const auto of_user = std::ranges::count_if(running_, [&user](const auto& ticket) {
    const Ticket owner = ticket.lock();
    return owner && !user.empty() && *owner == user;
  });
  const bool user_is_at_limit = static_cast<std::size_t>(of_user) >= kMaxSearchesPerUser;
  if (user_is_at_limit || running_.size() >= kMaxSearches) {
    return fail(ErrorCode::kOverloaded,
                user_is_at_limit
                    ? fmt::format("user '{}' is already running {} searches", user, of_user)
                    : fmt::format("this node is already running {} searches", running_.size()),
                "Repeat the request in a second, or cancel another search.");
  }
  auto ticket = std::make_shared<const std::string>(user);
  running_.push_back(ticket);
  return ticket;
}

void SearchGovernor::record_work(std::uint64_t now_us, std::uint64_t work_us, Writes writes) {
  sample(now_us, writes);
  if (now_us >= busy_until_us_) return;
  resume_us_ = std::max(resume_us_, now_us) +
               std::min(work_us, kMaxChargedWorkUs) * (100 - busy_percent_) / busy_percent_;
}

void SearchGovernor::sample(std::uint64_t now_us, Writes writes) {
  const std::uint64_t elapsed_us = now_us - sampled_us_;
  if (sampled_us_ != 0 && elapsed_us < kBusySampleUs) return;
  // An old sample says nothing about the present.
  if (sampled_us_ != 0 && elapsed_us <= 2 * kStaysBusyUs) {
    const double seconds = static_cast<double>(elapsed_us) / 1e6;
    if (static_cast<double>(writes.bytes - sampled_.bytes) >= kBusyBytesPerSecond * seconds ||
        static_cast<double>(writes.syncs - sampled_.syncs) >= kBusySyncsPerSecond * seconds)
      busy_until_us_ = now_us + kStaysBusyUs;
  }
  sampled_us_ = now_us;
  sampled_ = writes;
}

}  // namespace andyx::server::http
