#include "clients/text/choices.h"

#include "clients/text/time_text.h"
#include "protocol/text/numbers.h"

namespace andyx::tools {

const Choices<client::Acks>& acks_choices() {
  static const Choices<client::Acks> kChoices{{{"none", client::Acks::kNone},
                                               {"main", client::Acks::kMain},
                                               {"quorum", client::Acks::kQuorum}},
                                              {{"0", client::Acks::kNone},
                                               {"1", client::Acks::kMain},
                                               {"all", client::Acks::kQuorum},
                                               {"-1", client::Acks::kQuorum}}};
  return kChoices;
}

const Choices<client::Compression>& compression_choices() {
  static const Choices<client::Compression> kChoices{{{"none", client::Compression::kNone},
                                                      {"lz4", client::Compression::kLz4},
                                                      {"zstd", client::Compression::kZstd}}};
  return kChoices;
}

const Choices<client::SubscriptionType>& type_choices() {
  static const Choices<client::SubscriptionType> kChoices{
      {{"unique", client::SubscriptionType::kUnique},
       {"failover", client::SubscriptionType::kFailover},
       {"shared", client::SubscriptionType::kShared},
       {"queue", client::SubscriptionType::kQueue}}};
  return kChoices;
}

const Choices<client::SubscriptionMode>& mode_choices() {
  static const Choices<client::SubscriptionMode> kChoices{
      {{"resilient", client::SubscriptionMode::kResilient},
       {"nonresilient", client::SubscriptionMode::kNonresilient}}};
  return kChoices;
}

const Choices<client::AnswerKind>& answer_choices() {
  static const Choices<client::AnswerKind> kChoices{{{"ack", client::AnswerKind::kAcknowledge},
                                                     {"skip", client::AnswerKind::kSkip},
                                                     {"unack", client::AnswerKind::kUnacknowledge},
                                                     {"dead", client::AnswerKind::kDeadLetter}}};
  return kChoices;
}

const Choices<client::ProducerInstance>& instance_choices() {
  static const Choices<client::ProducerInstance> kChoices{
      {{"single", client::ProducerInstance::kSingle},
       {"multiple", client::ProducerInstance::kMultiple}}};
  return kChoices;
}

Result<client::Start> parse_start(std::string_view text, TimeUs now_us) {
  if (text == "earliest") return client::Start::earliest();
  if (text == "latest") return client::Start::latest();
  constexpr std::string_view kOffset = "offset:";
  if (text.starts_with(kOffset)) {
    const auto offset = parse_number<std::int64_t>(text.substr(kOffset.size())).value_or(-1);
    if (offset < 0) {
      return fail(ErrorCode::kBadArgument,
                  "'" + std::string(text) +
                      "' is not a position: 'offset:' must be followed by a non-negative integer");
    }
    return client::Start::offset(static_cast<Offset>(offset));
  }
  const Result<TimeUs> time = parse_past_time(text, now_us);
  if (!time) {
    return fail(
        ErrorCode::kBadArgument,
        "'" + std::string(text) +
            "' is not a position: use earliest, latest, offset:N, an RFC 3339 time "
            "(2024-03-01T12:30:00Z), a day in UTC (2024-03-01) or a relative time (1h or -1h for an hour ago, +1h)");
  }
  return client::Start::time(*time);
}

}  // namespace andyx::tools
