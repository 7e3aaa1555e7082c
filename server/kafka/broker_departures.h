// Tracks the brokers that have departed, for the clients of one listener. A broker departs if it
// goes offline or is *fenced*, which means that it is unreachable and leads nothing. Java's share
// consumer keeps a partition's former leader for as long as that is listed.
//
// When a broker disappears from a Metadata response, librdkafka abandons its requests to that
// broker and sends them again, although a broker that is shutting down still responds to them. If
// the same response moves that broker's partitions, a consumer that is validating its positions can
// deadlock (librdkafka issue 5476). An offline broker therefore stays listed for a moment, but only
// for librdkafka, because other clients keep using a follower for as long as it is listed.
//
// librdkafka also keeps a broker that has disappeared as the cached coordinator of a group, and
// looks for another one only when one of its connections opens, closes or fails. Its admin
// client fetches the brokers as soon as it loses a connection, when the broker is still listed, and
// not again for five minutes. Its producers and consumers do not notice that a broker has become
// silent until a request to it times out, after a minute.
//
// Pure; the loop's. Owned by the listener.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/core/metadata/image.h"

namespace andyx::server::kafka {

// What a connection has announced in ApiVersions.
struct ClientSoftware {
  bool is_librdkafka = false;

  // Its bindings replace the name, but most of them mention it in the name or the version.
  static ClientSoftware of(std::string_view name, std::string_view version) {
    return {.is_librdkafka = name.contains("rdkafka") || version.contains("rdkafka") ||
                             name.starts_with("confluent-kafka")};
  }
};

class BrokerDepartures {
 public:
  struct Broker {
    NodeId id = 0;
    KafkaListener listener;
    std::string zone;
  };

  explicit BrokerDepartures(std::string listener) : listener_(std::move(listener)) {}

  // Follows the metadata and the time. Call it regularly, and before the other methods.
  void update(const Image& image, std::uint64_t now_ms);

  bool is_fenced(NodeId node) const { return fenced_.contains(node); }
  // Returns the departed brokers that librdkafka should still see in Metadata responses.
  std::vector<Broker> lingering() const;
  // Returns whether a client may have cached a coordinator that has disappeared from Metadata
  // responses, and would find the new one if it asked now.
  bool may_have_stale_coordinators() const;
  // Returns how often a broker has departed or has stopped lingering.
  std::uint64_t count() const { return count_; }

  // Returns the brokers that have departed since the last call.
  std::set<NodeId> take_departed() { return std::exchange(departed_, {}); }
  // Notes that a departed broker neither responds nor refuses connections.
  void found_silent(NodeId node);
  // Returns how often such a broker has been found or has stopped lingering.
  std::uint64_t silent_count() const { return silent_count_; }

 private:
  struct Known {
    Broker broker;
    std::optional<std::uint64_t> listed_until_ms{};  // set from its departure on
    bool is_silent = false;
  };

  void follow_brokers(const Image& image);

  const std::string listener_;
  std::map<NodeId, Known> known_;       // at most the nodes of the cluster
  std::set<NodeId> fenced_, departed_;  // likewise
  std::optional<Position> position_;    // of the last image
  std::uint64_t now_ms_ = 0;
  std::uint64_t stale_until_ms_ = 0;
  std::uint64_t count_ = 0, silent_count_ = 0;
  bool coordinators_online_ = true;
};

}  // namespace andyx::server::kafka
