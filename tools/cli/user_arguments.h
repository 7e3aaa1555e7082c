// The part of the command line about users and tokens. Values.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "clients/text/scope_arguments.h"
#include "protocol/base/ids.h"

namespace andyx::cli {

struct UserEdit {
  std::string name;
  std::vector<std::string> administer, produce, consume, monitor, nothing;  // places
  std::vector<std::string> remove;  // likewise; of alter only
  std::string password_file;
  bool ask_password = false;  // of alter: a new one
  bool certificate = false;   // of create: no password
  std::string description;
  std::optional<TimeUs> expires_us;
  bool never_expires = false;  // of alter
  SettingList quotas;
};

struct TokenSpec {
  std::string place;
  bool administer = false, produce = false, consume = false, monitor = false;
  std::string description, producer, subscription;
  std::optional<TimeUs> expires_us;
  SettingList quotas;
};

}  // namespace andyx::cli
