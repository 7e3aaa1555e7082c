// How one `read` or `consume` prints its messages: as --format, --print or --output say. One
// thread.
#pragma once

#include <string>

#include "clients/text/show_text.h"
#include "tools/cli/session.h"

namespace andyx::cli {

class MessagePrinter {
 public:
  // `several_topics`: each message says which one it is from.
  template <typename Command>  // Read or Consume, which outlives this
  MessagePrinter(const Session& session, const Command& command, bool several_topics = false)
      : format_(command.format),
        print_(command.print.value_or(session.json() ? Print::kJson : Print::kValue)),
        several_topics_(several_topics) {}

  // What append() says of a topic.
  std::string label(const std::string& topic) const {
    if (format_) return topic;
    if (!several_topics_) return {};
    return print_ == Print::kJson ? topic_url(topic) : topic;
  }

  void append(std::string& out, std::string_view label, const client::Message& message) const {
    if (format_) {
      format_->append(out, label, message);
    } else {
      append_message(out, print_, message, label);
    }
  }

 private:
  const std::optional<MessageFormat>& format_;
  Print print_;
  bool several_topics_;
};

}  // namespace andyx::cli
