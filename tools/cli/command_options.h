// What the commands' declarations share. For the argument parser only: CLI11 is a heavy header.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/cli/arguments.h"

namespace andyx::cli {

inline constexpr const char* kStartType = "earliest|latest|offset:N|TIME";
inline constexpr const char* kTypeMeaning =
    "Subscription type. unique: one consumer. failover: each partition goes to one of several "
    "consumers. queue: several workers share the messages, with retries and dead letters. shared: "
    "each message goes to one of several consumers, without the defaults of a queue. ";
inline constexpr const char* kModeMeaning =
    "Delivery mode. resilient: a partition's next message is delivered after the previous one is "
    "acknowledged. nonresilient: many messages are in flight at a time, as always in a queue. ";

// The command that was asked for, once the arguments are parsed.
using Chosen = std::optional<Command>;

// A command whose options are bound to `value`, which is chosen when the command is given.
template <typename Value>
CLI::App& add_command(CLI::App& parent, const std::string& name, const std::string& what,
                      Chosen& chosen, Value& value) {
  CLI::App* app = parent.add_subcommand(name, what);
  app->callback([&chosen, &value] { chosen = value; });
  return *app;
}

// A command that is done by `call`, which may hold what its options are bound to.
inline CLI::App& add_call(CLI::App& parent, const std::string& name, const std::string& what,
                          Chosen& chosen, Call call) {
  CLI::App* app = parent.add_subcommand(name, what);
  app->callback([&chosen, call = std::move(call)] { chosen = call; });
  return *app;
}

inline CLI::App& add_group(CLI::App& parent, const std::string& name, const std::string& what) {
  return *parent.add_subcommand(name, what)->require_subcommand(1);
}

inline void add_decode(CLI::App& app, bool& decode) {
  app.add_flag(
      "--decode", decode,
      "Decode keys and payloads to JSON with their registered schemas. JSON output keeps the stored bytes, and adds fields such as decoded and decoded_key");
}

inline void add_topic_name(CLI::App& app, std::string& topic) {
  app.add_option("TOPIC", topic, "NAME or andyx://tenant/product/component/NAME")
      ->required()
      ->type_name("");
}

inline void add_subscription_name(CLI::App& app, std::string& name) {
  app.add_option("SUBSCRIPTION", name, "Name of the subscription")->required()->type_name("");
}

}  // namespace andyx::cli
