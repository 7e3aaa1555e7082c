// Connections of bytes over TCP: received into the handler's own memory, sent through a bounded
// queue that is written with one writev for many pieces. What the bytes mean is up to the protocol
// above. Owned by one loop; every call and callback on its thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/error.h"
#include "protocol/base/ids.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/net/loop.h"

namespace andyx::net {

struct Address {
  std::string host;  // name or number
  std::uint16_t port = 0;
  static Result<Address> parse(std::string_view text);  // HOST:PORT, [v6]:PORT; kBadArgument
  // The same, or the path of a socket on this machine, which has a slash in it.
  static Result<Address> parse_server(std::string_view text);
  std::string text() const;
  bool is_path() const { return host.find('/') != std::string::npos; }
};

// Does the address name this machine only (127.0.0.0/8, ::1, localhost)? Any thread.
bool is_loopback(const Address& address);

// A connection on its way from one loop to another. Closes the socket where nobody takes it over.
class LooseConnection {
 public:
  explicit LooseConnection(int fd) : fd_(fd) {}  // owns it
  LooseConnection(LooseConnection&& other) noexcept;
  LooseConnection& operator=(LooseConnection&& other) noexcept;
  ~LooseConnection();

  // What the handler has received and not used: the next one gets it before anything else.
  SharedBytes unread;

 private:
  friend Result<std::unique_ptr<class Connection>> take_over(Loop& loop, LooseConnection loose);
  int fd_ = -1;
};

// Slices to be sent one after the other, without copying them together. Any of them may be empty.
struct Pieces {
  SharedBytes head;
  std::vector<SharedBytes> body;
  SharedBytes tail;
};

struct CertifiedName {
  std::string text;
  bool host = false;      // it names a machine; else a person, or whatever
  TimeUs expires_us = 0;  // its certificate does
};

class Connection;

// A class may be both, the handler of one connection and a Connection for the protocol above: so
// what changes the bytes on their way, as encryption does, has its place between the two.
class ConnectionHandler {
 public:
  virtual ~ConnectionHandler() = default;
  // Where the next bytes are to be received; never empty. Left alone until the next call.
  virtual std::span<std::uint8_t> receive_buffer(Connection& connection) = 0;
  // `n` bytes were received there. Also after pause_reading(), where they came from another loop.
  virtual void on_received(Connection& connection, std::size_t n) = 0;
  // Some time after resume_reading(), before more is received: the turn of what was kept meanwhile.
  virtual void on_resumed(Connection& connection) = 0;
  // The send queue has fallen under half of its bound, after it was over it.
  virtual void on_writable(Connection& connection) = 0;
  // The peer has ended its side: nothing more comes. It may still read, or be gone altogether,
  // which looks the same. True: the connection stays open, until close(). False: it closes at once.
  virtual bool on_peer_ended(Connection&) { return false; }
  // Once, last call: closed by the peer, by close(), or by an error (kConnectionLost, …). The
  // connection must not be used afterwards (it is destroyed after this returns).
  virtual void on_closed(Connection& connection, const Error& reason) = 0;
};

class Connection {
 public:
  virtual ~Connection() = default;

  virtual void set_handler(
      ConnectionHandler* handler) = 0;  // before the first loop turn; not owned
  // Queues; flushed at the end of the loop turn (or when 256 KiB have gathered). Never blocks or
  // reorders. Returns false when the queue is over kMaxQueuedSendBytesPerConnection: the pieces are
  // queued all the same; stop producing until on_writable.
  virtual bool send(Pieces pieces) = 0;
  virtual std::size_t queued_bytes() const = 0;

  // Reading may be paused for back-pressure.
  virtual void pause_reading() = 0;
  virtual void resume_reading() = 0;

  // Neither lost nor closed nor let go of: what is received still counts.
  virtual bool open() const = 0;
  // Closes after what is queued was sent (at most `linger_ms`), or at once with 0.
  virtual void close(std::uint32_t linger_ms, Error reason) = 0;

  // Takes it off this loop: the handler hears nothing more, the peer notices nothing. Nothing is
  // returned, and all stays as it is, while bytes wait to be sent or it closes.
  virtual std::optional<LooseConnection> let_go() = 0;

  virtual std::uint64_t last_received_ms() const = 0;  // loop's now_ms of the last bytes
  virtual const std::string& peer() const = 0;         // "127.0.0.1:4711"
  // Counts the packets that were sent again so far. It is 0 if the system does not tell.
  virtual std::uint32_t retransmissions() const { return 0; }
  virtual bool encrypted() const { return false; }
  // Of the certificate that the other side has shown, where it was checked: what it is issued to.
  virtual std::vector<CertifiedName> certified_names() const { return {}; }
};

// Goes on with a connection that another loop let go of. kConnectionLost. Loop thread.
Result<std::unique_ptr<Connection>> take_over(Loop& loop, LooseConnection loose);

// Several loops of one process listen on the same port by SO_REUSEPORT.
class Listener {
 public:
  virtual ~Listener() = default;  // stops accepting; loop thread
  virtual std::uint16_t port() const = 0;
};

// Accepted connections: the callee owns them. Loop thread.
using OnAccept = std::function<void(std::unique_ptr<Connection>)>;

// The right to listen on an address, as long as it lives: a socket that is bound there and does not
// listen, so that another server which starts meanwhile is refused and this one's loops are not.
class AddressClaim {
 public:
  AddressClaim(Address address, int fd) : address_(std::move(address)), fd_(fd) {}  // owns `fd`
  AddressClaim(AddressClaim&& other) noexcept;
  AddressClaim& operator=(AddressClaim&& other) noexcept;
  ~AddressClaim();
  const Address& address() const { return address_; }  // with the port that was picked

 private:
  Address address_;
  int fd_ = -1;
};

// Makes sure that nobody else listens there or has claimed it (kAddressInUse names the address) and
// picks the port when it is 0. Call once, before the loops listen, and keep it while they do. Of
// several that claim one address at the same instant exactly one gets it. Any thread; may wait for
// some 100 ms.
Result<AddressClaim> claim_address(const Address& address);
Result<std::unique_ptr<Listener>> listen(Loop& loop, const Address& address, OnAccept on_accept);

// Connects; `done` is called once, on the loop: with a connection, or kUnreachable / kTimedOut,
// which name every address that was tried. A host may be a name with several addresses: they are
// tried one beside the other (RFC 8305), and the first that connects is used. `timeout_ms` is for
// all of it. Destroying the returned handle cancels; then, and when the loop stops first, `done` is
// not called.
class Connecting {
 public:
  virtual ~Connecting() = default;
};
using OnConnected = std::function<void(Result<std::unique_ptr<Connection>>)>;
std::unique_ptr<Connecting> connect(Loop& loop, const Address& address, std::uint32_t timeout_ms,
                                    OnConnected done);

// Process-wide, once at start: ignores SIGPIPE, raises RLIMIT_NOFILE to its hard limit and returns
// it.
std::uint64_t prepare_process();
// Begins this program anew in the same process, whatever its threads are doing: files and
// connections are closed. Returns only when that fails.
Error start_process_anew(char** argv);

// Calls `fire` on the loop for SIGTERM, SIGINT and SIGHUP until destroyed.
class SignalWatch {
 public:
  virtual ~SignalWatch() = default;
};
std::unique_ptr<SignalWatch> watch_termination(Loop& loop, std::function<void(int)> fire);

}  // namespace andyx::net
