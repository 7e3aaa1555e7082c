// Small shared pieces of show_*.cc. Any thread.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/base/names.h"

namespace andyx::cli {

using Json = nlohmann::ordered_json;

// On one line, LF at the end.
inline std::string json_line(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace) + '\n';
}

// "tenant/product/component/topic" as the URL that every command accepts.
inline std::string topic_url(const std::string& path) {
  const Result<TopicName> name = TopicName::parse(path);
  return name ? name->url() : path;
}

// The shortest name that every command accepts: "orders", "shop/orders/web/placed".
inline std::string topic_name(const std::string& path) {
  constexpr std::string_view kDefault = "default/default/default/";
  return path.starts_with(kDefault) ? path.substr(kDefault.size()) : path;
}

inline std::string number(std::uint64_t value) { return std::to_string(value); }

// "1 message", "2 messages".
inline std::string counted(std::uint64_t count, const std::string& thing) {
  return number(count) + ' ' + thing + (count == 1 ? "" : "s");
}

// What the node that answered adds to its answer, on a line of its own; nothing for nothing.
inline std::string note_line(const std::string& note) {
  return note.empty() ? std::string() : "note: " + note + '\n';
}

// 0 to 3 and 5 as "0-3,5"; nothing as "-".
inline std::string ranges_text(const std::vector<std::uint32_t>& numbers) {
  std::string text;
  for (std::size_t at = 0; at < numbers.size();) {
    std::size_t end = at + 1;
    while (end < numbers.size() && numbers[end] == numbers[end - 1] + 1) ++end;
    if (!text.empty()) text += ',';
    text += number(numbers[at]);
    if (end - at > 1) text += '-' + number(numbers[end - 1]);
    at = end;
  }
  return text.empty() ? "-" : text;
}

// "partition 2", "partitions 0-3,5".
inline std::string partitions_text(const std::vector<std::uint32_t>& partitions) {
  return (partitions.size() == 1 ? "partition " : "partitions ") + ranges_text(partitions);
}

template <typename Numbers>
std::string number_list(const Numbers& numbers) {
  std::string text;
  for (const auto value : numbers) {
    if (!text.empty()) text += ',';
    text += std::to_string(value);
  }
  return text;
}

}  // namespace andyx::cli
