#include "clients/text/choices.h"
#include "clients/text/show.h"
#include "clients/text/show_text.h"
#include "clients/text/table.h"
#include "clients/text/time_text.h"

namespace andyx::cli {

Json producer_json(const client::ProducerInfo& producer) {
  Json json{{"producer", producer.name},
            {"instance", tools::instance_choices().word_of(producer.instance)},
            {"created", tools::format_time(producer.created_us)},
            {"connected", producer.note.empty() ? Json(producer.connected) : Json(nullptr)},
            {"note", producer.note}};
  if (producer.instance == client::ProducerInstance::kSingle) {
    json["producer_id"] = producer.producer_id;
    json["producer_epoch"] = producer.producer_epoch;
  }
  return json;
}

std::string producers_table(const std::vector<client::ProducerInfo>& producers) {
  tools::Table table({"PRODUCER", "INSTANCE", ">ID", ">EPOCH", ">CONNECTED", "CREATED"});
  for (const client::ProducerInfo& p : producers) {
    const bool single = p.instance == client::ProducerInstance::kSingle;
    table.add({p.name, std::string(tools::instance_choices().word_of(p.instance)),
               single ? number(p.producer_id) : "-", single ? number(p.producer_epoch) : "-",
               p.note.empty() ? number(p.connected) : "-", tools::format_time_s(p.created_us)});
  }
  const std::string note = producers.empty() ? std::string() : producers.front().note;
  return note_line(note.empty() ? note : "cannot count the connected instances: " + note) +
         table.text();
}

Json producers_json(const std::vector<client::ProducerInfo>& producers) {
  Json json{{"producers", Json::array()}};
  for (const client::ProducerInfo& producer : producers)
    json["producers"].push_back(producer_json(producer));
  return json;
}

std::string producer_table(const client::ProducerInfo& producer) {
  return producers_table({producer});
}

}  // namespace andyx::cli
