// The least that a replicated store over RocksDB does for a request: Martlet's socket and RocksDB
// calls, with nothing between them. It keeps no guarantee, and its replies are made up.
//
// Usage: floor DIRECTORY PORT [PEER_PORT]...
//
// Like Martlet, it writes one batch and one buffer per connection in each pass. SET goes to all
// peers and waits for the first. A read asks one peer for each key, and uses no RocksDB call. Any
// other command first makes a round trip to all peers, which stands for the lock.

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/table.h>

#include "memtable.h"
#include "order.h"

namespace {

using Arguments = std::vector<std::string_view>;

// A record's header, causal context and checksum.
constexpr size_t kRecordOverhead = 40;
const std::string kValueReply = "$64\r\n" + std::string(64, 'v') + "\r\n";

void Require(bool condition, const char *what) {
  if (condition) return;
  perror(what);
  exit(1);
}

struct Connection;

struct Request {
  std::shared_ptr<Connection> client;
  std::string key, value, reply;
  int awaited = 0;
  bool is_locking = false;
};

struct Connection {
  int socket;
  // Whether this process opened it. Each byte that arrives then answers the oldest request.
  bool is_to_peer;
  std::string input, output;
  std::deque<std::shared_ptr<Request>> requests;
};

// Removes one command from the front of `rest`; false if it is incomplete.
bool Parse(std::string_view &rest, Arguments &arguments) {
  std::string_view left = rest;
  const auto number = [&left](size_t &value) {
    const size_t end = left.find('\n');
    if (end == left.npos) return false;
    value = strtoul(left.data() + 1, nullptr, 10);
    left.remove_prefix(end + 1);
    return true;
  };
  size_t count, size;
  if (!number(count)) return false;
  for (arguments.clear(); arguments.size() < count; left.remove_prefix(size + 2)) {
    if (!number(size) || left.size() < size + 2) return false;
    arguments.push_back(left.substr(0, size));
  }
  rest = left;
  return true;
}

sockaddr_in Loopback(int port) { return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}}; }

class Node {
 public:
  // The options are those of `RocksDBOptions` with the default `memory`.
  Node(const char *directory, int port) {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.allow_concurrent_memtable_write = false;
    options.write_buffer_size = (64 << 20) / 10;
    options.max_write_buffer_number = 10;
    options.min_write_buffer_number_to_merge = 7;
    options.memtable_prefix_bloom_size_ratio = 0.02;
    options.memtable_whole_key_filtering = true;
    options.compression = rocksdb::kLZ4Compression;
    rocksdb::BlockBasedTableOptions table;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    martlet_options_set_order(&options);
    martlet_options_use_bucket_memtable(&options, "");
    rocksdb::SetPerfLevel(rocksdb::kDisable);
    Require(rocksdb::DB::Open(options, directory, &database_).ok(), "opening RocksDB");
    const sockaddr_in address = Loopback(port);
    Require(!bind(listener_, reinterpret_cast<const sockaddr *>(&address), sizeof address), "bind");
    Require(!listen(listener_, SOMAXCONN), "listen");
    Watch(listener_);
  }

  void AddPeer(int port) {
    const sockaddr_in address = Loopback(port);
    const int peer = socket(AF_INET, SOCK_STREAM, 0);
    for (int tries = 0; connect(peer, reinterpret_cast<const sockaddr *>(&address), sizeof address);
         usleep(10'000)) {
      Require(++tries < 1000, "connect");
    }
    peers_.push_back(Add(peer, true));
  }

  void RunPass() {
    epoll_event events[256];
    const int count = epoll_wait(poll_, events, std::size(events), -1);
    for (int index = 0; index < count; ++index) {
      if (events[index].data.fd == listener_) {
        Add(accept(listener_, nullptr, nullptr), false);
      } else {
        Read(connections_.at(events[index].data.fd));
      }
    }
    if (batch_.Count() > 0) Require(database_->Write({}, &batch_).ok(), "writing to RocksDB");
    batch_.Clear();
    for (const auto &each : dirty_) {
      // The sockets block, so a write is complete unless the other side has gone.
      if (write(each->socket, each->output.data(), each->output.size()) < 0) perror("write");
      each->output.clear();
    }
    dirty_.clear();
  }

 private:
  void Watch(int socket) {
    epoll_event event{EPOLLIN, {.fd = socket}};
    Require(!epoll_ctl(poll_, EPOLL_CTL_ADD, socket, &event), "epoll_ctl");
  }

  std::shared_ptr<Connection> Add(int socket, bool is_to_peer) {
    const int on = 1;
    setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    Watch(socket);
    return connections_[socket] = std::make_shared<Connection>(socket, is_to_peer);
  }

  void Read(std::shared_ptr<Connection> connection) {
    char buffer[64 << 10];
    const ssize_t size = read(connection->socket, buffer, sizeof buffer);
    if (size <= 0) {
      connections_.erase(connection->socket);
      close(std::exchange(connection->socket, -1));
    } else if (connection->is_to_peer) {
      for (ssize_t index = 0; index < size; ++index) {
        const auto request = std::move(connection->requests.front());
        connection->requests.pop_front();
        if (--request->awaited == 0) Advance(request);
      }
    } else {
      std::string_view rest = connection->input.append(buffer, size);
      while (Parse(rest, arguments_)) Serve(connection, arguments_);
      connection->input.erase(0, connection->input.size() - rest.size());
    }
  }

  void Serve(const std::shared_ptr<Connection> &from, const Arguments &arguments) {
    const std::string_view name = arguments.at(0);
    if (name == "peer") {
      if (!arguments.at(2).empty()) Store(arguments[1], arguments[2]);
      Output(from) += '.';
      return;
    }
    const auto request = from->requests.emplace_back(std::make_shared<Request>(from));
    if (name == "GET" || name == "MGET") {
      if (name == "MGET") request->reply = "*" + std::to_string(arguments.size() - 1) + "\r\n";
      for (size_t index = 1; index < arguments.size(); ++index) {
        request->reply += kValueReply;
        if (!peers_.empty()) Ask(peers_[0], request, arguments[index], "");
      }
    } else if (name == "PING") {
      request->reply = "+PONG\r\n";
    } else {
      request->key = arguments.at(1);
      request->value.assign(arguments.back()).append(kRecordOverhead, 0);
      request->reply = name == "SET" ? "+OK\r\n" : name == "RPOP" ? kValueReply : ":1\r\n";
      request->is_locking = true;
      if (name != "SET") {
        for (const auto &peer : peers_) Ask(peer, request, request->key, "");
      }
    }
    if (request->awaited == 0) Advance(request);
  }

  void Advance(const std::shared_ptr<Request> &request) {
    if (std::exchange(request->is_locking, false)) {
      Store(request->key, request->value);
      for (const auto &peer : peers_) Ask(peer, request, request->key, request->value);
      request->awaited = std::min(request->awaited, 1);
    }
    auto &waiting = request->client->requests;
    for (; !waiting.empty() && waiting.front()->awaited <= 0; waiting.pop_front()) {
      Output(request->client) += waiting.front()->reply;
    }
  }

  void Ask(const std::shared_ptr<Connection> &peer, const std::shared_ptr<Request> &request,
           std::string_view key, std::string_view value) {
    std::string &output = Output(peer) += "*3\r\n$4\r\npeer\r\n";
    for (const std::string_view part : {key, value}) {
      output.append("$").append(std::to_string(part.size())).append("\r\n");
      output.append(part).append("\r\n");
    }
    peer->requests.push_back(request);
    ++request->awaited;
  }

  void Store(std::string_view key, std::string_view value) {
    const uint64_t position = std::hash<std::string_view>()(key);
    name_.assign(reinterpret_cast<const char *>(&position), sizeof position).append(key);
    Require(batch_.Put(name_, value).ok(), "adding to the batch");
  }

  std::string &Output(const std::shared_ptr<Connection> &connection) {
    if (connection->output.empty()) dirty_.push_back(connection);
    return connection->output;
  }

  const int poll_ = epoll_create1(0), listener_ = socket(AF_INET, SOCK_STREAM, 0);
  rocksdb::DB *database_ = nullptr;
  rocksdb::WriteBatch batch_;
  std::unordered_map<int, std::shared_ptr<Connection>> connections_;
  std::vector<std::shared_ptr<Connection>> peers_, dirty_;
  Arguments arguments_;
  std::string name_;
};

}  // namespace

int main(int count, char **arguments) {
  if (count < 3) {
    fputs("Usage: floor DIRECTORY PORT [PEER_PORT]...\n", stderr);
    return 2;
  }
  signal(SIGPIPE, SIG_IGN);
  Node node(arguments[1], atoi(arguments[2]));
  for (int index = 3; index < count; ++index) node.AddPeer(atoi(arguments[index]));
  while (true) node.RunPass();
}
