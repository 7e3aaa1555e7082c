#include "server/http/positions.h"

#include <charconv>
#include <ranges>
#include <string_view>

namespace andyx::server::http {
namespace {

std::optional<std::uint64_t> number_of(std::string_view digits) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (error != std::errc{} || end != digits.data() + digits.size()) return std::nullopt;
  return number;
}

std::optional<Positions> parse(std::string_view said) {
  Positions positions;
  if (const std::size_t colon = said.find(':'); colon != std::string_view::npos) {
    const auto partition = number_of(said.substr(0, colon)),
               next = number_of(said.substr(colon + 1));
    if (!partition || !next) return std::nullopt;
    return Positions{
        .first = static_cast<std::uint32_t>(*partition), .only = true, .next = {*next}};
  }
  for (const auto part : std::views::split(said, ',')) {
    const auto next = number_of(std::string_view(part));
    if (!next) return std::nullopt;
    positions.next.push_back(*next);
  }
  return positions;
}

}  // namespace

std::string Positions::text() const {
  if (only) return std::to_string(first) + ':' + std::to_string(next.front());
  std::string text;
  for (const Offset offset : next) text += (text.empty() ? "" : ",") + std::to_string(offset);
  return text;
}

Result<Positions> Positions::find(client::Admin admin, const std::string& topic,
                                  const std::string& said, client::Start from,
                                  std::optional<std::uint32_t> partition) {
  Positions positions{.first = partition.value_or(0), .only = partition.has_value(), .next = {}};
  if (!said.empty()) {
    auto parsed = parse(said);
    if (!parsed) {
      return fail(ErrorCode::kBadArgument,
                  "'" + said.substr(0, 100) + "' is not a valid value for 'next'",
                  "Pass the value of \"next\" from the previous response unchanged.");
    }
    if (parsed->only) return *parsed;
    positions = std::move(*parsed);
  }
  std::size_t partitions = 1;
  if (!positions.only) {
    const auto described = admin.describe_topic(topic);
    if (!described) return std::unexpected(described.error());
    partitions = described->partitions.size();
    if (positions.next.size() > partitions) {
      return fail(
          ErrorCode::kBadArgument,
          "'next' has offsets for " + std::to_string(positions.next.size()) +
              " partitions, but the topic has only " + std::to_string(partitions),
          "Pass a value of \"next\" that was returned for this topic, or start again with 'from'.");
    }
  }
  if (!positions.next.empty()) from = client::Start::earliest();
  while (positions.next.size() < partitions) {
    const auto index = static_cast<std::uint32_t>(positions.first + positions.next.size());
    const auto found = admin.lookup_offset(topic, index, from);
    if (!found) return std::unexpected(found.error());
    positions.next.push_back(found->offset);
  }
  return positions;
}

}  // namespace andyx::server::http
