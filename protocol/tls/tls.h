// TLS 1.2 and 1.3 under connections: what one side shows and whom it trusts. Both are shared by the
// loops of a process: any thread. Connections are as net::Connection has them, each on its loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/net/tcp.h"

namespace andyx::tls {

// PEM files; an empty name: none.
struct Files {
  std::string certificate;  // its own, then those between it and the authority
  std::string key;          // of the certificate
  std::string authorities;  // who has to have signed what the other side shows
  bool optional = false;    // a server lets in who shows none
  // The CAs with which clients verify a server, for validity() and expiry_s(). If this is
  // empty, the system's CAs are used, and a certificate of another CA causes no warning.
  std::string own_authorities{};
};

class Context;

// The side that listens. With authorities, those who connect have to show a certificate.
class Server {
 public:
  // kBadArgument names the file, and what is wrong with it.
  static Result<std::shared_ptr<Server>> create(Files files);
  ~Server();

  // Reads the files again where they have changed, for new connections. True: they had. After an
  // error all stays as it was.
  Result<bool> read_again();
  // Describes mistakes in the files, such as a key that others can read.
  std::vector<std::string> warnings() const;
  struct Validity {
    bool is_valid = true;
    std::vector<std::string> warnings;  // about each certificate that expires soon or is not valid
  };
  Validity validity() const;
  // Returns when the first certificate of the chain in use expires, in seconds since 1970.
  std::int64_t expiry_s() const;

  // One that begins with a handshake is encrypted from there on; any other stays as it is, and
  // encrypted() is false.
  std::unique_ptr<net::Connection> accept(net::Loop& loop,
                                          std::unique_ptr<net::Connection> connection);

 private:
  explicit Server(Files files);

  const Files files_;
  const std::shared_ptr<Context> context_;
};

// The side that connects.
class Client {
 public:
  struct Options {
    Files files;         // without authorities: those of the system
    bool verify = true;  // false: anybody may be there; for tests
    // Shows no certificate if it is not issued for client authentication.
    bool omit_unsuitable_certificate = false;
  };
  static Result<std::shared_ptr<Client>> create(Options options);
  ~Client();
  Result<bool> read_again();  // as Server's

  // As net::connect(); done when the handshake is. kNotEncrypted says why there is none. The
  // handler has to be set before `done` returns.
  std::unique_ptr<net::Connecting> connect(net::Loop& loop, const net::Address& address,
                                           std::uint32_t timeout_ms, net::OnConnected done);

 private:
  explicit Client(Options options);

  const Options options_;
  const std::shared_ptr<Context> context_;
};

// What a process has for both directions; null: no TLS.
struct Sides {
  std::shared_ptr<Server> server;
  std::shared_ptr<Client> client;
  bool required = false;  // who connects without is refused
};

// With TLS where there is a `client`, else without; never to a socket on this machine.
std::unique_ptr<net::Connecting> connect(net::Loop& loop, const net::Address& address,
                                         std::uint32_t timeout_ms,
                                         const std::shared_ptr<Client>& client,
                                         net::OnConnected done);

}  // namespace andyx::tls
