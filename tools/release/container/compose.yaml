# One node without authentication, reachable only from this machine. Load the image first, then run:
#
#   docker compose -f tools/release/container/compose.yaml up --wait
#
# Kafka clients connect to 127.0.0.1:9092 from the host, and to andyx:19092 from other containers.
name: andyx
services:
  andyx:
    image: localhost/andyx:0.8.0
    pull_policy: never
    restart: unless-stopped
    stop_grace_period: 1m
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      ANDYX_KAFKA_LISTEN: host=0.0.0.0:9092,containers=0.0.0.0:19092
      ANDYX_KAFKA_ADVERTISE: host=127.0.0.1:9092,containers=andyx:19092
    ports: ["127.0.0.1:6540:6540", "127.0.0.1:8540:8540", "127.0.0.1:9092:9092"]
    volumes: ["data:/var/lib/andyx"]
    healthcheck:
      test: [CMD, andyx-server, health]
      interval: 5s
      start_period: 5m
volumes:
  data:
