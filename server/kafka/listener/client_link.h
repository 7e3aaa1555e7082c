// What a Kafka connection shares with its requests, which may outlive it.
//
// Thread: the connection's loop, except for the constant members and `ended`.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <typeindex>

#include "server/base/config.h"

namespace andyx::server {
class CoreLoop;
class PasswordHasher;
}  // namespace andyx::server

namespace andyx::server::kafka {

class KafkaConnection;

struct SaslState {
  enum class Stage : std::uint8_t {
    kUnused,        // a handshake may start
    kSkipped,       // the client has sent other requests without authenticating
    kAuthenticate,  // SaslAuthenticate requests must follow
    kRawTokens,     // after SaslHandshake version 0: frames hold tokens without a header
    kComplete,      // another handshake renews the credentials of the same user
  };
  Stage stage = Stage::kUnused;
  std::string mechanism{};
  bool continues = false;  // the exchange has had its first token
  std::string user{};      // of the last complete exchange
};

struct ClientLink {
  CoreLoop& loop;
  const KafkaListenerConfig& listener;
  PasswordHasher& hasher;
  const std::string host;
  KafkaConnection* connection = nullptr;  // null once it has ended
  // Once this is set, the loop may no longer exist.
  std::atomic<bool> ended{false};
  SaslState sasl{};
  std::map<std::type_index, std::shared_ptr<void>> handler_states{};
};

}  // namespace andyx::server::kafka
