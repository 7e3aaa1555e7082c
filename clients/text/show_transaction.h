// Kafka transactions as JSON. Any thread.
#pragma once

#include "andyx/transactions.h"
#include "clients/text/show_text.h"

namespace andyx::cli {

Json transactions_json(const client::TransactionListing& listing);
Json described_transaction_json(const client::TransactionInfo& info);

}  // namespace andyx::cli
