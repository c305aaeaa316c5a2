# Three brokers without client authentication, for development:
#
#   docker compose -f cmd/sluice/packaging/compose.yaml up --wait
#
# That needs Compose 2.6 or later, and builds the image. To use one that you have loaded, set SLUICE_IMAGE=sluice:VERSION.
#
# Clients on the host connect to localhost:19092, and other containers to broker1:9092.
# The console is at http://localhost:18080/.
name: sluice

x-broker: &broker
  build:
    context: ../../..
    dockerfile: cmd/sluice/packaging/Dockerfile
  restart: unless-stopped
  stop_grace_period: 40s
  cap_drop: [ALL]
  secrets: [peer]
  healthcheck:
    test: [CMD, /usr/bin/sluice, healthcheck, --ready]
    interval: 5s
    timeout: 5s
    start_period: 5m

x-environment: &environment
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker1:9093,2@broker2:9093,3@broker3:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: "3"
  KAFKA_SLUICE_PEER_SECRET_FILE: /run/secrets/peer
  # The ports are published on the host's loopback only.
  KAFKA_SLUICE_CONSOLE_ALLOW_REMOTE: "true"

services:
  broker1:
    <<: *broker
    image: ${SLUICE_IMAGE:-sluice-compose-broker1}
    environment:
      <<: *environment
      KAFKA_NODE_ID: "1"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker1:9092,HOST://localhost:19092
    ports: ["127.0.0.1:19092:9094", "127.0.0.1:18080:8080"]
    volumes: ["data1:/var/lib/sluice"]
  broker2:
    <<: *broker
    image: ${SLUICE_IMAGE:-sluice-compose-broker2}
    environment:
      <<: *environment
      KAFKA_NODE_ID: "2"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker2:9092,HOST://localhost:19192
    ports: ["127.0.0.1:19192:9094", "127.0.0.1:18180:8080"]
    volumes: ["data2:/var/lib/sluice"]
  broker3:
    <<: *broker
    image: ${SLUICE_IMAGE:-sluice-compose-broker3}
    environment:
      <<: *environment
      KAFKA_NODE_ID: "3"
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker3:9092,HOST://localhost:19292
    ports: ["127.0.0.1:19292:9094", "127.0.0.1:18280:8080"]
    volumes: ["data3:/var/lib/sluice"]

volumes:
  data1:
  data2:
  data3:

secrets:
  peer:
    # Unless you set this variable, it has the public value in .env, which is FOR DEVELOPMENT ONLY.
    environment: SLUICE_PEER_SECRET
