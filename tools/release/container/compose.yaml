# One node without authentication, reachable only from this machine. Load the image first, then run:
#
#   docker compose -f tools/release/container/compose.yaml up --wait
name: andyx
services:
  andyx:
    image: localhost/andyx:0.3.0
    pull_policy: never
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports: ["127.0.0.1:6540:6540", "127.0.0.1:8540:8540"]
    volumes: ["data:/var/lib/andyx"]
    healthcheck:
      test: [CMD, andyx-server, health]
      interval: 5s
      start_period: 5m
volumes:
  data:
