// An argument takes precedence over its environment variable.
#include <doctest/doctest.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/command_line.h"
#include "server/base/backup_arguments.h"
#include "server/base/config_options.h"
#include "server/base/metadata_arguments.h"

namespace andyx::server::variables_test {
namespace {

using Words = std::vector<const char*>;

class Variable {
 public:
  Variable(std::string name, const char* value) : name_(std::move(name)) {
    ::setenv(name_.c_str(), value, 1);
  }
  ~Variable() { ::unsetenv(name_.c_str()); }
  Variable(const Variable&) = delete;
  Variable& operator=(const Variable&) = delete;

 private:
  std::string name_;
};

MetadataArguments metadata(Words words, const Words& more = {}) {
  words.insert(words.begin(), "metadata");
  words.insert(words.end(), more.begin(), more.end());
  return parse_metadata_arguments(static_cast<int>(words.size()), words.data()).value();
}

}  // namespace

TEST_CASE("a recovery changes the directory that its argument specifies") {
  const Variable directory("ANDYX_DATA_DIR", "variable"), node("ANDYX_NODE_ID", "7");
  for (const Words& command : std::vector<Words>{{"restore", "file"},
                                                 {"force-recover"},
                                                 {"rejoin"},
                                                 {"fork"},
                                                 {"free-kept-logs"},
                                                 {"copy", "--from", "raft", "--to", "redis://a"}}) {
    INFO(std::string(command.front()));
    const MetadataArguments given = metadata(command, {"--data-dir", "argument", "--node-id", "2"});
    CHECK(given.data_dir == "argument");
    CHECK(given.node_id == 2);
    CHECK(metadata(command).data_dir == "variable");
    CHECK(metadata(command).node_id == 7);
  }
}

TEST_CASE("a migration uses the store and the password that its arguments specify") {
  const Variable store("ANDYX_METADATA_STORE", "redis://variable"),
      password("ANDYX_METADATA_STORE_PASSWORD_FILE", "variable"),
      timeout("ANDYX_METADATA_STORE_QUERY_TIMEOUT_MS", "2000");
  for (const Words& command : std::vector<Words>{
           {"copy", "--data-dir", "d", "--from", "raft", "--to", "odbc:a"}, {"schema", "odbc:a"}}) {
    const MetadataArguments given =
        metadata(command, {"--metadata-store-password-file", "argument",
                           "--metadata-store-query-timeout-ms", "3000"});
    CHECK(given.to == "odbc:a");
    CHECK(given.store.password_file == "argument");
    CHECK(given.store.query_timeout_ms == 3'000);
  }
}

TEST_CASE("a backup command uses the object store that its arguments specify") {
  const Variable store("ANDYX_OBJECT_STORE", "s3://variable"),
      region("ANDYX_OBJECT_STORE_REGION", "variable");
  for (Words words : std::vector<Words>{{"backup", "list"},
                                        {"backup", "verify"},
                                        {"backup", "restore", "--data-dir", "d", "--read-only"}}) {
    const auto parse = [&] {
      return parse_backup_arguments(static_cast<int>(words.size()), words.data()).value().store;
    };
    CHECK(parse().url == "s3://variable");
    words.insert(words.end(), {"--object-store", "s3://argument", "--object-store-region", "eu"});
    CHECK(parse().url == "s3://argument");
    CHECK(parse().region == "eu");
  }
}

TEST_CASE("no option of the server reads its variable if it has an argument") {
  Config config;
  RawOptions raw;
  CLI::App app;
  add_server_options(app, config, raw);
  int checked = 0;
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_envname().empty()) continue;
    const Variable variable(option->get_envname(), "variable");
    const std::string argument = "--" + option->get_single_name() + "=1";
    const Words words{"andyx-server", argument.c_str()};
    INFO(argument);
    try {
      parse_command_line(app, 2, words.data());
    } catch (const CLI::ParseError& error) {  // 1 is not a valid value of every option
      CHECK_FALSE(std::string(error.what()).contains("'variable'"));
    }
    CHECK(option->results().size() == 1);
    CHECK(option->results().front() != "variable");
    ++checked;
  }
  CHECK(checked > 50);
}

}  // namespace andyx::server::variables_test
