// What the routes that read and search stored messages share. Any thread.
#pragma once

#include <cstddef>
#include <string>

#include "andyx/message_batch.h"
#include "server/broker/loop/node.h"
#include "server/http/message.h"
#include "server/registry/topic_schemas.h"

namespace andyx::server::http {

class Caller;

// Returns the payload as the body, and the key and the headers as Andyx-* headers.
Response raw_response(const client::Message& message);

// Returns one page of the messages of the key in the path. It blocks.
Response key_history(Caller& caller, const Request& request);

// Returns the JSON object of a message and a line feed. Unless `preview` is the largest value, it
// truncates the payload and the decoded values to that many bytes, and adds "size_bytes".
std::string message_line(client::Message message, std::size_t preview,
                         formats::DecodedMessage decoded);

registry::TopicSchemas schemas_of_topic(const Node& node, const std::string& topic,
                                        formats::Part part = formats::Part::kPayload);

// Decodes the messages of one topic. Each result is null if that part names no schema, and is valid
// until the next call. One thread at a time.
class TopicDecoder {
 public:
  TopicDecoder(const Node& node, const std::string& topic)
      : payloads_(schemas_of_topic(node, topic)),
        keys_(schemas_of_topic(node, topic, formats::Part::kKey)) {}

  const formats::Decoded* decode_payload(const client::Message& message);
  const formats::Decoded* decode_key(const client::Message& message);

 private:
  registry::TopicSchemas payloads_, keys_;
};

// Includes the framing of each record and header, so that empty messages count too.
std::size_t searched_size(const client::Message& message, formats::DecodedMessage decoded);

}  // namespace andyx::server::http
