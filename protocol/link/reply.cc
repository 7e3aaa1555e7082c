#include "protocol/link/reply.h"

namespace andyx::link {

ReplyError error_of(const protocol::ErrorReply& reply) {
  ReplyError error(Error{static_cast<ErrorCode>(reply.code()),
                         reply.message() == nullptr ? std::string() : reply.message()->str(),
                         reply.node(), reply.go_on_at()});
  if (const auto* remedy = reply.remedy();
      remedy != nullptr && remedy->string_view() != error.remedy())
    error.specific_remedy = remedy->str();
  error.cause = static_cast<ErrorCause>(reply.cause());
  error.in_vain = !reply.retriable();
  error.stored = reply.stored() == protocol::Storedness::not_stored ? Storedness::kNotStored
                                                                    : Storedness::kMaybeStored;
  error.retriable = reply.retriable();
  error.retry_after_ms = reply.retry_after_ms();
  error.limit_bytes = reply.limit_bytes();
  if (const auto* failed = reply.condition())
    error.condition = {failed->index(), failed->is_final(), failed->offset()};
  error.history = reply.history();
  if (reply.duplicates() != nullptr) {
    for (const auto* one : *reply.duplicates())
      error.duplicates.push_back({one->index(), one->offset()});
  }
  return error;
}

}  // namespace andyx::link
