// Producers, and those that have a name: opened, listed, deleted. Who has one open is known at the
// main of the topic's first partition, its epoch in the metadata.
//
// Called on the session's loop. `done` on any.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "data_generated.h"
#include "server/api/admission.h"
#include "server/core/metadata/image.h"
#include "server/runtime/done.h"

namespace andyx::server {

struct ProducerOpened {
  ProducerId id = 0;
  std::uint32_t epoch = 0;
};

// An id for an idempotent producer without a name.
void open_producer(Admitted<Action::kProducerOpen> admitted, Done<ProducerOpened> done);

struct NamedProducerRequest {
  protocol::ProducerInstance instance{};
  std::uint64_t session = 0;  // the client's: the same one takes its place over
  ProducerId resumed_id = 0;  // of a reconnect
  std::uint32_t resumed_epoch = 0;
};
// First the place at its home loop, then the epoch in the metadata; `done` when every main of the
// topic, on whatever node, knows the epoch. Not at all where the session has ended meanwhile.
// kNotMain, with the node to go to, where the topic's producers have their home elsewhere.
void open_named_producer(Admitted<Action::kProducerOpen> admitted, NamedProducerRequest request,
                         Done<ProducerOpened> done);
// Idempotent.
void close_producer(Admitted<Action::kProducerClose> admitted, ProducerId id, StatusDone done);

struct NamedProducers {
  struct Entry {
    std::string name;
    protocol::ProducerInstance instance{};
    ProducerId id = 0;
    std::uint32_t epoch = 0;
    TimeUs created_us = 0;
    std::uint32_t connected = 0;  // so many have it open
  };
  std::vector<Entry> entries;
  bool more = false;
  std::string note;  // why it is not known who has them open; empty: it is
};
void create_named_producer(Admitted<Action::kProducerCreate> admitted,
                           protocol::ProducerInstance instance, Done<NamedProducers> done);
void delete_named_producer(Admitted<Action::kProducerDelete> admitted, StatusDone done);
// Those behind `after`, by name; as many as one answer of a node has.
void list_named_producers(Admitted<Action::kProducerList> admitted, const std::string& after,
                          Done<NamedProducers> done);

}  // namespace andyx::server
