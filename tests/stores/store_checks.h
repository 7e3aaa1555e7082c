// Helpers and checks that the tests of several kinds of metadata store share. One thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/stores/odbc_connection.h"
#include "server/stores/open_store.h"
#include "tests/integration/support/databases.h"

namespace andyx::server::test {

inline constexpr const char* kTestCluster = "0123456789abcdef0123456789abcdef";

MetadataStoreConfig store_at(const std::string& url);
MetadataStoreConfig assumed_durable(const std::string& url);
// Fails the test if the store cannot be opened.
std::unique_ptr<MetadataStore> must_open(const MetadataStoreConfig& config,
                                         const std::string& cluster = kTestCluster);
// Requires that opening fails with kBadArgument, and returns the message and the remedy.
std::string rejection_of(const MetadataStoreConfig& config);
// Claims an unclaimed store with the token "token", and appends the entries "a" and "b".
void claim_and_append(MetadataStore& store);
// Waits until the open store rejects writes with an error that contains `text`.
void check_rejects_writes(MetadataStore& store, const std::string& text);

// Ends the program with the status that meson reports as a skip, unless `path` exists.
void skip_unless_exists(const std::string& path, const char* reason);

// Returns passwords whose characters have a meaning in a connection string or to some driver.
std::vector<std::string> difficult_passwords();

// Creates NAME.pem and NAME.key: a self-signed certificate for 127.0.0.1.
void create_certificate(const std::string& name);

// A connection of another user of an SQL database.
class SqlClient {
 public:
  explicit SqlClient(const std::string& url);
  // Returns the first value of the result. Fails the test after an error.
  std::string run(const std::string& sql);

 private:
  std::unique_ptr<OdbcConnection> connection_;
};

// Checks that concurrent and late writers of a snapshot cannot corrupt it.
void check_snapshot_writers(const std::string& url);
// Checks that a store opens if only some of its tables exist. The database must be empty.
void check_missing_tables_are_created(const std::string& url);
// Freezes the controller inside a transaction, and checks that another node takes over.
void check_frozen_controller_is_replaced(const std::string& url);

}  // namespace andyx::server::test
