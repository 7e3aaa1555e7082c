#include "server/http/messages/positions.h"

#include <algorithm>
#include <limits>
#include <ranges>
#include <string_view>
#include <utility>

#include "protocol/net/loop.h"
#include "protocol/text/numbers.h"

namespace andyx::server::http {
namespace {

// Appends one position. Returns false if `text` is not valid.
bool append(Positions& positions, std::string_view text) {
  const bool is_time = text.starts_with('t');
  const bool is_start = is_time || text.starts_with('o');
  const auto number = parse_number<std::uint64_t>(text.substr(is_start ? 1 : 0));
  if (!number) return false;
  if (is_start) {
    if (*number > std::uint64_t{std::numeric_limits<TimeUs>::max()}) return false;
    positions.unresolved[positions.next.size()] =
        is_time ? client::Start::time(static_cast<TimeUs>(*number))
                : client::Start::offset(*number);
  }
  positions.next.push_back(is_start ? 0 : *number);
  return true;
}

std::optional<Positions> parse(std::string_view said) {
  Positions positions;
  if (const std::size_t colon = said.find(':'); colon != std::string_view::npos) {
    const auto partition = parse_number<std::uint64_t>(said.substr(0, colon));
    if (!partition || !append(positions, said.substr(colon + 1))) return std::nullopt;
    positions.first = static_cast<std::uint32_t>(*partition);
    positions.only = true;
    return positions;
  }
  for (const auto part : std::views::split(said, ',')) {
    if (!append(positions, std::string_view(part))) return std::nullopt;
  }
  return positions;
}

// Looks up the unresolved starts of the partitions that are online.
Status resolve(client::Admin& admin, const std::string& topic, Positions& positions) {
  for (const auto& [index, start] : std::exchange(positions.unresolved, {})) {
    if (!positions.offline.contains(index)) {
      const auto found =
          admin.lookup_offset(topic, positions.first + static_cast<std::uint32_t>(index), start);
      if (!found) return std::unexpected(found.error());
      positions.next[index] = found->offset;
    } else if (start.kind == client::Start::Kind::kLatest) {
      // A later lookup of the end would skip the messages that arrive until then.
      positions.unresolved[index] = client::Start::time(net::wall_time_us());
    } else if (start.kind != client::Start::Kind::kEarliest) {
      positions.unresolved[index] = start;
    }
  }
  return {};
}

}  // namespace

std::string Positions::text() const {
  std::string text = only ? std::to_string(first) + ':' : "";
  for (std::size_t index = 0; index < next.size(); ++index) {
    if (index > 0) text += ',';
    const auto start = unresolved.find(index);
    if (start == unresolved.end()) {
      text += std::to_string(next[index]);
    } else {
      text += start->second.kind == client::Start::Kind::kTime ? 't' : 'o';
      text += std::to_string(std::max<std::int64_t>(start->second.value, 0));
    }
  }
  return text;
}

Result<Positions> Positions::find(client::Admin admin, const std::string& topic,
                                  const std::string& said, client::Start from,
                                  std::optional<std::uint32_t> partition, bool partial) {
  Positions positions{.first = partition.value_or(0), .only = partition.has_value(), .next = {}};
  if (!said.empty()) {
    auto parsed = parse(said);
    if (!parsed) {
      return fail(ErrorCode::kBadArgument,
                  "'" + said.substr(0, 100) + "' is not a valid value for 'next'",
                  "Pass the value of \"next\" from the previous response unchanged.");
    }
    positions = std::move(*parsed);
  }
  std::size_t partitions = 1;
  if (!positions.only || partial) {
    const auto described = admin.describe_topic(topic);
    if (!described) return std::unexpected(described.error());
    if (!positions.only) partitions = described->partitions.size();
    if (positions.next.size() > partitions) {
      return fail(
          ErrorCode::kBadArgument,
          "'next' has offsets for " + std::to_string(positions.next.size()) +
              " partitions, but the topic has only " + std::to_string(partitions),
          "Pass a value of \"next\" that was returned for this topic, or start again with 'from'.");
    }
    for (const client::PartitionInfo& one : described->partitions) {
      const bool wanted = !positions.only || one.partition == positions.first;
      if (partial && wanted && !one.note.empty())
        positions.offline.insert(one.partition - positions.first);
    }
  }
  if (!positions.next.empty()) from = client::Start::earliest();
  while (positions.next.size() < partitions) {
    positions.unresolved[positions.next.size()] = from;
    positions.next.push_back(0);
  }
  if (const Status resolved = resolve(admin, topic, positions); !resolved)
    return std::unexpected(resolved.error());
  return positions;
}

}  // namespace andyx::server::http
