# Three nodes without authentication, reachable only from this machine. Load the image first, then run:
#
#   docker compose -f tools/release/container/compose-cluster.yaml up --wait
#
# Containers in the same network connect to node1:6540,node2:6540,node3:6540. These names do not resolve
# on the host, so there a node has to act as a proxy:
#
#   andyx-cli --front-door --server 127.0.0.1:6540,127.0.0.1:6541,127.0.0.1:6542 cluster status
#
# Kafka clients connect to 127.0.0.1:9092 from the host, and to node1:19092 from other containers.
name: andyx-cluster

x-node: &node
  image: localhost/andyx:0.8.0
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 1m
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  environment:
    ANDYX_JOIN: node1:6540,node2:6540,node3:6540
    ANDYX_KAFKA_LISTEN: host=0.0.0.0:9092,containers=0.0.0.0:19092
  healthcheck:
    test: [CMD, andyx-server, health]
    interval: 5s
    start_period: 5m

services:
  node1:
    <<: *node
    command: [--node-id=1, "--advertise=node1:6540", "--kafka-advertise=host=127.0.0.1:9092"]
    ports: ["127.0.0.1:6540:6540", "127.0.0.1:8540:8540", "127.0.0.1:9092:9092"]
    volumes: ["node1:/var/lib/andyx"]
  node2:
    <<: *node
    command: [--node-id=2, "--advertise=node2:6540", "--kafka-advertise=host=127.0.0.1:9093"]
    ports: ["127.0.0.1:6541:6540", "127.0.0.1:8541:8540", "127.0.0.1:9093:9092"]
    volumes: ["node2:/var/lib/andyx"]
  node3:
    <<: *node
    command: [--node-id=3, "--advertise=node3:6540", "--kafka-advertise=host=127.0.0.1:9094"]
    ports: ["127.0.0.1:6542:6540", "127.0.0.1:8542:8540", "127.0.0.1:9094:9092"]
    volumes: ["node3:/var/lib/andyx"]

volumes:
  node1:
  node2:
  node3:
