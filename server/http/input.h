// What a request says in its query or in its JSON body. Each name is asked for once; in the end the
// first thing that was wrong is told, or a name that nobody has asked for. One thread.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>

#include "clients/text/choices.h"
#include "protocol/base/error.h"
#include "server/http/message.h"

namespace andyx::server::http {

class Input {
 public:
  static Input query(const Request& request);
  static Input body(const Request& request);  // an object; no body: an empty one

  // Nothing: it is not there, or wrong.
  std::optional<std::string> text(const std::string& name,
                                  std::size_t most_bytes = ~std::size_t{0});
  std::optional<std::uint64_t> number(const std::string& name, std::uint64_t least,
                                      std::uint64_t most);
  std::optional<bool> flag(const std::string& name);
  std::optional<TimeUs> time(const std::string& name);
  std::optional<client::Start> start(const std::string& name);  // "earliest", "offset:7"
  template <typename Enum>
  std::optional<Enum> choice(const std::string& name, const tools::Choices<Enum>& choices) {
    const auto word = text(name);
    if (!word) return std::nullopt;
    const auto value = choices.value_of(*word);
    if (!value) refuse(name, "must be one of " + choices.words());
    return value;
  }
  bool has(const std::string& name) { return find(name) != nullptr; }
  std::vector<std::string> texts(const std::string& name);
  // Of an object whose names are not known here: each with its value as text, "" for null.
  Fields all();

  Status finish() const;

 private:
  using Json = nlohmann::ordered_json;
  explicit Input(std::string what) : what_(std::move(what)) {}
  const Json* find(const std::string& name);  // null: it is not there
  void refuse(const std::string& name, const std::string& rule);

  const std::string what_;  // "query parameter"
  Json values_ = Json::object();
  std::set<std::string> known_;
  std::optional<Error> wrong_;
};

}  // namespace andyx::server::http
