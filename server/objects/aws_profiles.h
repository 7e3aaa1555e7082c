// The AWS_* variables, and the profiles in the files that the AWS tools share. Thread: any but a
// loop.
#pragma once

#include <map>
#include <string>

#include "server/objects/object_store.h"

namespace andyx::server::objects {

struct Profile {
  std::string name;
  std::string file;  // the one with its keys, or else the last one that has the profile
  std::map<std::string, std::string> values;  // The names are in lower case.

  bool exists() const { return !file.empty(); }
  // Returns an empty string if the profile has no such setting.
  std::string get(const std::string& key) const;
  // Returns the environment variable if it is set, and otherwise the profile's setting.
  std::string setting(const char* variable_name, const std::string& key) const;
};

// Returns the name in AWS_PROFILE, or "default".
std::string selected_profile();

// Merges the profile's sections in the shared configuration and credentials files. As in the AWS
// SDKs, a file that cannot be read counts as empty.
Profile read_shared_profile(const std::string& name);
Result<Profile> read_profile(const std::string& path, const std::string& name);

// Returns the environment variable, or `fallback` if it is unset or empty.
std::string variable(const char* name, const std::string& fallback = {});
// Returns whether `value` is "true", in any case.
bool is_true(const std::string& value);

std::string in_lower_case(std::string text);
std::string trim(const std::string& text);
// Returns the content of a small file without the white space around it.
Result<std::string> read_text(const std::string& path);

}  // namespace andyx::server::objects
