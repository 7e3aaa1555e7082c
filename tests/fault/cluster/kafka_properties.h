// The configuration of a librdkafka client. A value.
#pragma once

#include <map>
#include <string>

namespace andyx::test::fault {

using KafkaProperties = std::map<std::string, std::string>;

}  // namespace andyx::test::fault
