# Three local nodes for trying fsched. They share one cache without knowing it, so their ways are only accounted.
#
#   npm run package:deb packaging/docker
#   (umask 077 && openssl rand -hex 32 > packaging/docker/join-token)
#   docker compose --file packaging/docker/compose.yaml up --build --detach
#   docker compose --file packaging/docker/compose.yaml exec first fsched node list
name: fsched

x-node: &node
  build: .
  image: fsched
  # Sandboxes need their own namespaces, mounts and network, which Docker's default profiles forbid.
  cap_add: [SYS_ADMIN, NET_ADMIN, SYS_PTRACE]
  security_opt: ["apparmor=unconfined", "seccomp=unconfined"]
  # The API is published on this machine's loopback only.
  environment: { FSCHED_ALLOW_PLAIN_HTTP: "on" }
  secrets: [join-token]
  stop_grace_period: 90s
  restart: unless-stopped

services:
  first:
    <<: *node
    hostname: first
    command: [start, --token-file, /run/secrets/join-token]
    ports: ["127.0.0.1:8200:8200"]
    volumes: ["first:/var/lib/fsched"]

  second:
    <<: *node
    hostname: second
    command: &join [start, --join, "first:8300", --token-file, /run/secrets/join-token]
    depends_on: { first: { condition: service_healthy } }
    volumes: ["second:/var/lib/fsched"]

  third:
    <<: *node
    hostname: third
    command: *join
    depends_on: { first: { condition: service_healthy } }
    volumes: ["third:/var/lib/fsched"]

secrets:
  join-token:
    file: ./join-token

volumes:
  first:
  second:
  third:
