#include "server/core/metadata/output_sources.h"

#include <utility>

#include "server/core/metadata/apply_commands.h"

namespace andyx::server {
namespace {

constexpr const char* kHasOutputsKey = "store.has-outputs";

}  // namespace

bool has_had_outputs(const Topic& topic) { return topic.own.values.contains(kHasOutputsKey); }

Outcome NoteOutputsCommand::apply(Image& image, TimeUs) const {
  const auto topic = image.find_topic(topic_id);
  if (!topic) return unknown_topic(topic_id);
  Topic changed = *topic;
  if (changed.own.values.emplace(kHasOutputsKey, "true").second)
    put_topic(image, std::move(changed));
  return {};
}

}  // namespace andyx::server
