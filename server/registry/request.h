// A request of Confluent's Schema Registry API, and its evaluation against one state of the
// registry. An evaluation changes nothing: it returns the command to propose. Any thread.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "server/core/metadata/command.h"
#include "server/registry/schema_cache.h"

namespace andyx::server::registry {

// Escaping can double the size of a schema.
inline constexpr std::size_t kMaxRequestBytes = 2 * formats::kMaxSchemaBytes + 128 * limits::kKiB;

// Confluent's error codes, which begin with the HTTP status.
enum class Code : std::uint16_t {
  kMalformed = 400,
  kNoRoute = 404,
  kWrongMethod = 405,
  kIncompatible = 409,
  kTooLarge = 413,
  kUnknownSubject = 40401,
  kUnknownVersion = 40402,
  kUnknownSchema = 40403,
  kSubjectIsDeleted = 40404,
  kSubjectIsNotDeleted = 40405,
  kVersionIsDeleted = 40406,
  kVersionIsNotDeleted = 40407,
  kNoSubjectConfig = 40408,
  kNoSubjectMode = 40409,
  kInvalidSchema = 42201,
  kInvalidVersion = 42202,
  kInvalidCompatibility = 42203,
  kInvalidMode = 42204,
  kNotPermitted = 42205,
  kIsReferenced = 42206,
  kInvalidSubject = 42208,
  kInvalidRuleSet = 42210,
};

struct Rejection {
  Code code{};
  std::string message;
  bool is_miss = false;  // Something was not found, so newer metadata could change the result.

  int status() const;
};
template <typename T>
using Checked = std::expected<T, Rejection>;

std::unexpected<Rejection> reject(Code code, std::string message);
std::unexpected<Rejection> reject(Code code, const Error& error);
std::string error_json(int code, std::string_view message);

struct Evaluation {
  // If there is a change but no content, evaluate the request again after the change.
  std::string content{};
  std::optional<Wish> change{};
};

enum class Operation : std::uint8_t { kRead, kRegister, kDelete, kConfigure };

struct Context;
using Handler = Checked<Evaluation>(const Context& context);

struct Request {
  Operation operation{};
  Handler* handler = nullptr;
  std::string subject{};   // from the path
  std::string selector{};  // the version, id or GUID in the path
  std::vector<std::pair<std::string, std::string>> query{};
  std::size_t offset = 0, limit = SIZE_MAX;  // of a list

  // The frontend provides these.
  std::string name_space{}, content{};
  std::size_t max_response_bytes = 0;

  std::string_view parameter(std::string_view name) const;  // empty if it is absent
  bool flag(std::string_view name) const;
};

struct Context {
  const Request& request;
  const SchemaRegistry& registry;
  SchemaCache& cache;
};

// Returns whether the first name of an HTTP path belongs to this API.
bool is_registry_path(std::string_view path);

Checked<Request> parse_request(std::string_view method, std::string_view target);

// Returns the response to a lookup by id if it is cheap enough for an event loop.
std::optional<std::string> quick_response(const Context& context);

}  // namespace andyx::server::registry
