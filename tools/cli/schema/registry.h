// The schema registry of one namespace, as a client of Confluent's API sees it. One thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "andyx/admin.h"
#include "clients/text/show_text.h"
#include "protocol/formats/schema.h"

namespace andyx::cli {

inline constexpr std::size_t kMaxSchemaDependencies = 200;

// These return null, an empty string or 0 if the member is missing or has another type.
const Json& member_of(const Json& object, const char* name);
std::string text_member(const Json& object, const char* name);
std::int64_t integer_member(const Json& object, const char* name);

inline std::string namespace_of(const TopicName& name) {
  return name.tenant + "/" + name.product + "/" + name.component;
}

std::string subject_path(std::string_view subject);
std::string version_path(std::string_view subject, std::int64_t version);

// Returns true if the registry has rejected a request because of its content.
bool is_registry_rejection(const Error& error);

class Registry {
 public:
  using Send = std::function<Result<client::RegistryResponse>(
      const std::string& method, const std::string& target, const std::string& content)>;

  explicit Registry(Send send) : send_(std::move(send)) {}
  Registry(client::Admin admin, std::string name_space);

  // Converts an error status to an error such as kUnknownSchema, kSchemaConflict or kBadArgument.
  Result<Json> call(const std::string& method, const std::string& target,
                    const Json& body = {}) const;
  Result<Json> get(const std::string& target) const { return call("GET", target); }

  // Visits the entries of all pages of a list. `target` must have a query.
  Status list(const std::string& target, const std::function<void(const Json&)>& visit) const;

  // Parses the schema of a response, after it has fetched the schemas that this one refers to.
  Result<formats::SchemaPointer> parse(const Json& version) const;

 private:
  Send send_;
};

}  // namespace andyx::cli
