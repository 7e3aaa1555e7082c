// An example of every native request, and a connection that sends them. The examples change nothing
// that another one depends on.
#pragma once

#include <doctest/doctest.h>

#include <future>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "clients/cpp/src/node_link.h"
#include "clients/cpp/src/request.h"
#include "protocol/batch/batch_builder.h"
#include "protocol/link/proof.h"
#include "tests/integration/support/cli.h"

namespace andyx::test::native_requests {

using client::request;
using protocol::Body;

inline const std::string placed = "shop/orders/eu/placed";
inline constexpr std::uint32_t kTopicId = 1;

// One connection, on a loop of its own.
class Asker final : client::LinkUser {
 public:
  Asker(const ServerProcess& server, const std::shared_ptr<const link::Credentials>& credentials)
      : loop_(net::Loop::create().value()), thread_([this] { loop_->run(); }) {
    auto up = up_.get_future();
    loop_->post([this, address = *net::Address::parse(server.address()), credentials] {
      link_ = std::make_unique<client::NodeLink>(
          *loop_, address,
          client::LinkOptions{.client_name = "matrix", .credentials = credentials});
      link_->add_user(this);
    });
    REQUIRE(up.wait_for(kGenerous) == std::future_status::ready);
  }
  ~Asker() {
    loop_->post([this] { link_.reset(); });
    loop_->stop();
    thread_.join();
  }

  // kOk: it was answered by something that is no error.
  std::future<ErrorCode> send(const client::Fill& fill) {
    auto answer = std::make_shared<std::promise<ErrorCode>>();
    auto code = answer->get_future();
    loop_->post([this, fill, answer] {
      link_->call(fill, [answer](const client::Reply& reply) {
        answer->set_value(reply ? ErrorCode::kOk : reply.error().code);
      });
    });
    return code;
  }
  ErrorCode ask(const client::Fill& fill) {
    auto code = send(fill);
    REQUIRE(code.wait_for(kGenerous) == std::future_status::ready);
    return code.get();
  }

 private:
  void link_up(client::NodeLink&) override {
    if (!std::exchange(was_up_, true)) up_.set_value();
  }
  void link_down(client::NodeLink&, const Error&) override {}
  void link_silent(client::NodeLink&) override {}

  std::promise<void> up_;
  bool was_up_ = false;
  std::unique_ptr<client::NodeLink> link_;
  std::unique_ptr<net::Loop> loop_;
  std::thread thread_;
};

using Builder = flatbuffers::FlatBufferBuilder;

template <typename Table>
frame::Body body_of(flatbuffers::Offset<Table> table) {
  return client::body_of(protocol::BodyTraits<Table>::enum_value, table);
}
// Of tables whose fields have to be made one by one.
template <typename Write>
client::Fill made(const Write& write) {
  return [write](Builder& builder) { return body_of(write(builder)); };
}

inline client::Fill produce_as(ProducerId producer) {
  return made([producer](Builder& b) {
    batch::BatchBuilder records;
    REQUIRE(records.add({.payload = "x"}));
    const SharedBytes made_batch = records.build({.producer_id = producer});
    const auto batch = b.CreateVector(made_batch.data(), made_batch.size());
    return protocol::CreateProduce(b, kTopicId, 0, 0, protocol::Acks::main, batch);
  });
}

inline std::map<Body, client::Fill> make_examples() {
  const std::string shop = "shop", level = "shop/orders";
  const protocol::Start earliest(protocol::StartKind::earliest, 0);
  const auto partition = [](Builder& builder) {
    return builder.CreateVector(std::vector<std::uint32_t>{0});
  };
  std::map<Body, client::Fill> all;
  const auto add = [&](Body body, client::Fill fill) { all.emplace(body, std::move(fill)); };

  add(Body::Ping, request(protocol::CreatePing));
  add(Body::Authenticate, request(protocol::CreateAuthenticate, std::string("UNKNOWN")));
  add(Body::MetadataRequest, request(protocol::CreateMetadataRequest));
  add(Body::MirrorAppend,
      made([](Builder& b) { return protocol::CreateMirrorAppend(b, kTopicId, 0, true); }));
  add(Body::ProducerOpen, request(protocol::CreateProducerOpen, std::string("p"), placed));
  add(Body::Produce, produce_as(0));
  add(Body::ProducerClose, request(protocol::CreateProducerClose, std::uint64_t{7}));
  add(Body::ProducerCreate, request(protocol::CreateProducerCreate, placed, std::string("q")));
  add(Body::ProducerDelete, request(protocol::CreateProducerDelete, placed, std::string("none")));
  add(Body::ProducerList, request(protocol::CreateProducerList, placed));
  add(Body::Read, request(protocol::CreateRead, kTopicId));
  add(Body::KeyRead, made([](Builder& b) {
        const auto key = b.CreateVector(std::vector<std::uint8_t>{'k'});
        return protocol::CreateKeyRead(b, kTopicId, 0, key);
      }));
  add(Body::LookupOffset, made([earliest](Builder& b) {
        return protocol::CreateLookupOffset(b, kTopicId, 0, &earliest);
      }));
  add(Body::Subscribe, request(protocol::CreateSubscribe, placed, std::string("s")));
  add(Body::Unsubscribe, request(protocol::CreateUnsubscribe, kTopicId));
  add(Body::StreamOpen, request(protocol::CreateStreamOpen, kTopicId));
  add(Body::StreamClose, request(protocol::CreateStreamClose));
  add(Body::Answer, made([](Builder& b) {
        const auto ranges = b.CreateVectorOfStructs(std::vector<protocol::OffsetRange>{{0, 0}});
        return protocol::CreateAnswer(b, 5, protocol::AnswerKind::acknowledge, ranges);
      }));
  add(Body::TopicCreate, request(protocol::CreateTopicCreate, placed, std::uint32_t{1}));
  add(Body::TopicAlter, request(protocol::CreateTopicAlter, placed, std::uint32_t{1}));
  add(Body::TopicPurge, made([earliest](Builder& b) {
        return protocol::CreateTopicPurge(b, b.CreateString(placed), &earliest);
      }));
  add(Body::TopicCancel, request(protocol::CreateTopicCancel, placed));
  add(Body::TopicDelete, request(protocol::CreateTopicDelete, std::string("shop/orders/eu/none")));
  add(Body::TopicCompact, request(protocol::CreateTopicCompact, placed));
  add(Body::CompactionStatus, request(protocol::CreateCompactionStatus, placed));
  add(Body::TransactionList, request(protocol::CreateTransactionList));
  add(Body::TransactionAbort, request(protocol::CreateTransactionAbort,
                                      std::string("shop/orders/eu"), std::string("none")));
  const std::string eu = "shop/orders/eu";
  add(Body::KafkaGroupList, request(protocol::CreateKafkaGroupList));
  add(Body::KafkaGroupReset, request(protocol::CreateKafkaGroupReset, eu, std::string("g"), placed,
                                     protocol::Start(), -1, true));
  add(Body::KafkaGroupDelete, request(protocol::CreateKafkaGroupDelete, eu, std::string("none")));
  add(Body::KafkaGroupAlter, made([eu](Builder& b) {
        const std::vector<flatbuffers::Offset<protocol::Setting>> none;
        return protocol::CreateKafkaGroupAlterDirect(b, eu.c_str(), "g", &none);
      }));
  add(Body::GroupEditRequest, made([](Builder& b) {
        const std::vector<std::uint32_t> partitions;
        const std::vector<std::uint64_t> offsets;
        return protocol::CreateGroupEditRequestDirect(b, "", "", {}, 0, &partitions, &offsets);
      }));
  const std::vector<flatbuffers::Offset<protocol::AclInfo>> no_acls;
  add(Body::AclCreate,
      made([=](Builder& b) { return protocol::CreateAclCreateDirect(b, eu.c_str(), &no_acls); }));
  add(Body::AclDelete,
      made([=](Builder& b) { return protocol::CreateAclDeleteDirect(b, eu.c_str(), &no_acls); }));
  add(Body::AclList, request(protocol::CreateAclList, eu));
  add(Body::TopicList, request(protocol::CreateTopicList));
  add(Body::TopicDescribe, request(protocol::CreateTopicDescribe, placed));
  add(Body::SubscriptionCreate,
      request(protocol::CreateSubscriptionCreate, placed, std::string("t")));
  add(Body::SubscriptionDelete,
      request(protocol::CreateSubscriptionDelete, placed, std::string("none")));
  add(Body::SubscriptionReset, made([earliest](Builder& b) {
        const auto topic = b.CreateString(placed), name = b.CreateString("none");
        return protocol::CreateSubscriptionReset(b, topic, name, &earliest);
      }));
  add(Body::SubscriptionAlter,
      request(protocol::CreateSubscriptionAlter, placed, std::string("none")));
  add(Body::DeadLetterResolve, request(protocol::CreateDeadLetterResolve, placed));
  add(Body::SubscriptionList, request(protocol::CreateSubscriptionList, placed));
  add(Body::SubscriptionDescribe,
      request(protocol::CreateSubscriptionDescribe, placed, std::string("none")));
  add(Body::ScopeCreate, request(protocol::CreateScopeCreate, std::string("shop/new")));
  add(Body::ScopeDelete, request(protocol::CreateScopeDelete, level));
  add(Body::ScopeList, request(protocol::CreateScopeList));
  add(Body::ScopeDescribe, request(protocol::CreateScopeDescribe, level));
  add(Body::TenantActivate, request(protocol::CreateTenantActivate, shop, true));
  add(Body::SettingsShow, request(protocol::CreateSettingsShow, level));
  add(Body::SettingsSet, made([level](Builder& b) {
        const auto path = b.CreateString(level);
        const auto none = b.CreateVector(std::vector<flatbuffers::Offset<protocol::Setting>>{});
        return protocol::CreateSettingsSet(b, path, none);
      }));
  add(Body::RetentionShow, request(protocol::CreateRetentionShow, level));
  add(Body::RetentionSet, made([level](Builder& b) {
        const protocol::Retention policy(-1, 1'000'000'000, -1);
        return protocol::CreateRetentionSet(b, b.CreateString(level), &policy);
      }));
  add(Body::RetentionDelete, request(protocol::CreateRetentionDelete, level));
  add(Body::IdentityCreate, made([](Builder& b) {
        const auto name = b.CreateString("somebody");
        const auto grants = b.CreateVector({protocol::CreateGrantDirect(b, "shop", 1)});
        return protocol::CreateIdentityCreate(b, name, false, 0, grants);
      }));
  add(Body::IdentityAlter, request(protocol::CreateIdentityAlter, std::string("victim")));
  add(Body::IdentityDelete, request(protocol::CreateIdentityDelete, std::string("victim")));
  add(Body::IdentityList, request(protocol::CreateIdentityList, false));
  add(Body::NodeStatus, request(protocol::CreateNodeStatus));
  add(Body::ClusterStatus, request(protocol::CreateClusterStatus));
  add(Body::SafeToStop, request(protocol::CreateSafeToStop, std::uint32_t{1}));
  add(Body::NodeRemove, request(protocol::CreateNodeRemove, std::uint32_t{9}));
  add(Body::NodeDrain, request(protocol::CreateNodeDrain, std::uint32_t{9}, true));
  add(Body::NodeDemote, request(protocol::CreateNodeDemote, std::uint32_t{9}, true));
  add(Body::UpgradeFinish, request(protocol::CreateUpgradeFinish));
  add(Body::NodeReplace, request(protocol::CreateNodeReplace, std::uint32_t{9}, false));
  add(Body::BalancePause, request(protocol::CreateBalancePause, false));
  add(Body::PartitionMove,
      request(protocol::CreatePartitionMove, placed, std::uint32_t{0}, std::uint32_t{9}));
  add(Body::PartitionElect,
      request(protocol::CreatePartitionElect, placed, std::uint32_t{0}, std::uint32_t{9}));
  add(Body::MetadataBackup, request(protocol::CreateMetadataBackup));
  add(Body::ClusterErase, request(protocol::CreateClusterErase, std::uint32_t{9}));
  add(Body::ErasureStatus, request(protocol::CreateErasureStatus));
  add(Body::DiskCommand, request(protocol::CreateDiskCommand, std::uint32_t{9}));
  add(Body::ProblemList, request(protocol::CreateProblemList));
  add(Body::ProblemMute, request(protocol::CreateProblemMute));
  add(Body::NodeCall, request(protocol::CreateNodeCall));
  add(Body::BackupCreate, request(protocol::CreateBackupCreate));
  add(Body::BackupList, request(protocol::CreateBackupList));
  add(Body::BackupStatus, request(protocol::CreateBackupStatus));
  add(Body::BackupRestoreTopic, request(protocol::CreateBackupRestoreTopic, placed, placed));
  add(Body::RegistryRequest,
      request(protocol::CreateRegistryRequest, eu, std::string("GET"), std::string("/subjects")));
  add(Body::BackupCall, request(protocol::CreateBackupCall));
  add(Body::NodeErase, request(protocol::CreateNodeErase));
  add(Body::ReplicaStarts, request(protocol::CreateReplicaStarts));
  add(Body::NodeJoin, request(protocol::CreateNodeJoin, std::uint32_t{9}, std::string("disk"),
                              std::uint64_t{1}, std::string("host")));
  add(Body::NodeHeartbeat, request(protocol::CreateNodeHeartbeat, std::uint32_t{9}));
  add(Body::NodeProbe, made([](Builder& b) {
        return protocol::CreateNodeProbe(b, b.CreateVector(std::vector<std::uint8_t>{}));
      }));
  add(Body::NodeAwait, request(protocol::CreateNodeAwait));
  add(Body::LaggingList, request(protocol::CreateLaggingList));
  add(Body::ActivityRequest, request(protocol::CreateActivityRequest));
  add(Body::GroupList, made([](Builder& b) { return protocol::CreateGroupList(b); }));
  add(Body::CoordinatorRequest, request(protocol::CreateCoordinatorRequest));
  add(Body::CoordinatorList, request(protocol::CreateCoordinatorList));
  add(Body::TransactionMarkers, request(protocol::CreateTransactionMarkers));
  add(Body::ReplicaCompaction, request(protocol::CreateReplicaCompaction));
  add(Body::ControllerPropose, made([](Builder& b) {
        return protocol::CreateControllerPropose(b, 1, 2,
                                                 b.CreateVector(std::vector<std::uint8_t>{1}));
      }));
  add(Body::MetadataPull, request(protocol::CreateMetadataPull));
  add(Body::MetadataSnapshotPull, request(protocol::CreateMetadataSnapshotPull));
  add(Body::ReplicaFetch, made([](Builder& b) {
        const auto none = b.CreateVectorOfStructs(std::vector<protocol::ReplicaFetchEntry>{});
        return protocol::CreateReplicaFetch(b, 9, 1, 0, 0, none);
      }));
  add(Body::ReplicaRead, request(protocol::CreateReplicaRead));
  add(Body::SubscriptionRevoke, made([partition](Builder& b) {
        const auto partitions = partition(b);
        const auto epochs = b.CreateVector(std::vector<std::uint64_t>{1});
        return protocol::CreateSubscriptionRevoke(b, kTopicId, 1, partitions, epochs);
      }));
  add(Body::SubscriptionReady, made([partition](Builder& b) {
        return protocol::CreateSubscriptionReady(b, kTopicId, 0, partition(b));
      }));
  return all;
}

}  // namespace andyx::test::native_requests
