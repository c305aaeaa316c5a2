# The forms that public Compose files, CI jobs and scripts give to one broker of Kafka's images. Only the image is changed.
# The broker's name is kafka throughout. The type form in dropin_test.go describes the fields.
shared:
  - &kraft
    KAFKA_NODE_ID: 1
    KAFKA_PROCESS_ROLES: broker,controller
    KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
    KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
    KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  - &zookeeper
    KAFKA_BROKER_ID: 1
    KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
    KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
  - &bitnami
    KAFKA_CFG_NODE_ID: 0
    KAFKA_CFG_PROCESS_ROLES: controller,broker
    KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
    KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
    KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
    KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
    ALLOW_PLAINTEXT_LISTENER: "yes"
  - &bitnami-zookeeper
    KAFKA_CFG_ZOOKEEPER_CONNECT: zookeeper:2181
    ALLOW_PLAINTEXT_LISTENER: "yes"
  - &properties |
    node.id=1
    process.roles=broker,controller
    listeners=PLAINTEXT://:9094,CONTROLLER://:9093
    advertised.listeners=PLAINTEXT://localhost:19094
    controller.listener.names=CONTROLLER
    controller.quorum.voters=1@localhost:9093
    log.dirs=/var/lib/kafka/data
  - &has-topic [sluice, topic, describe, made-at-start]

forms:
  # apache/kafka and apache/kafka-native
  - name: no variables, and nc as the check
    check: [nc, -z, localhost, "9092"]

  - name: a volume without KAFKA_LOG_DIRS
    environment: *kraft
    volumes: ["data:/var/lib/kafka/data"]
    keeps: true

  - name: Bitnami's variable for the cluster id in Apache's image
    environment: {<<: *kraft, KAFKA_KRAFT_CLUSTER_ID: any_text, KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9093"}

  - name: an internal listener, and a check in a shell
    environment:
      <<: *kraft
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,INTERNAL://:29092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092,INTERNAL://kafka:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
    volumes: ["data:/var/lib/kafka/data"]
    check: [/bin/sh, -c, "/opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092 >/dev/null 2>&1"]
    keeps: true

  - name: listeners on the container's name, and JMX
    environment:
      <<: *kraft
      KAFKA_LISTENERS: PLAINTEXT://kafka:29092,CONTROLLER://kafka:29093,PLAINTEXT_HOST://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:29093
      KAFKA_JMX_PORT: 9101
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
    volumes: ["data:/tmp/kraft-combined-logs"]
    keeps: true

  - name: the sample's directory as a volume, and a listener behind a proxy
    environment:
      <<: *kraft
      KAFKA_LISTENERS: BROKER://:9092,CLIENT://:9094,EXTERNAL://:29092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: BROKER://kafka:9092,CLIENT://proxy:8667,EXTERNAL://localhost:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT,CLIENT:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: BROKER
    ports: ["29092:29092"]
    volumes: ["data:/tmp/kraft-combined-logs"]
    check: [/opt/kafka/bin/kafka-topics.sh, --bootstrap-server, "kafka:9092", --list]
    keeps: true

  - name: a cluster id that is no UUID
    environment: {<<: *kraft, CLUSTER_ID: Shop-Kafka-Cluster-01, KAFKA_LOG_DIRS: /tmp/kraft-combined-logs}
    volumes: ["data:/tmp/kraft-combined-logs"]
    check: [/bin/sh, -c, "kafka-broker-api-versions.sh --bootstrap-server localhost:9092"]
    keeps: true

  - name: volumes for data, files and secrets
    environment: *kraft
    volumes: ["data:/var/lib/kafka/data", "config:/mnt/shared/config", "secrets:/etc/kafka/secrets"]
    keeps: true

  - name: a mounted file, as root, with directories that the engine created
    user: root
    files: {/mnt/shared/config/server.properties: *properties}
    volumes: ["0:/var/lib/kafka/data"]
    ports: ["19094:9094"]
    keeps: true

  - name: kafka-server-start with overrides
    environment: {<<: *zookeeper, KAFKA_LISTENERS: "PLAINTEXT://localhost:9092"}
    command: [sh, -c, "/opt/kafka/bin/kafka-server-start.sh /opt/kafka/config/server.properties --override listeners=PLAINTEXT://0.0.0.0:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    keeps: true

  - name: an entry point that formats and starts
    entrypoint: [/start.sh]
    files:
      /etc/kafka/server.properties: *properties
      /start.sh: |
        #!/bin/bash
        set -e
        if [ ! -f /tmp/kraft-combined-logs/meta.properties ]; then
          /opt/kafka/bin/kafka-storage.sh format -t "$(/opt/kafka/bin/kafka-storage.sh random-uuid)" -c /etc/kafka/server.properties
        fi
        exec /opt/kafka/bin/kafka-server-start.sh /etc/kafka/server.properties
    volumes: ["data:/var/lib/kafka/data"]
    ports: ["19094:9094"]
    keeps: true

  - name: the KRaft sample below KAFKA_HOME
    entrypoint: [sh, -c, "exec $KAFKA_HOME/bin/kafka-server-start.sh $KAFKA_HOME/config/kraft/server.properties"]

  - name: a mounted script as the command
    environment: {<<: *kraft, KAFKA_LOG_CLEANER_DEDUPE_BUFFER_SIZE: 2097152}
    command: [/kafka.sh]
    files:
      /kafka.sh: |
        export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768
        /__cacert_entrypoint.sh /etc/kafka/docker/run
    ports: ["32768:9092"]
    waits_for: Kafka Server started

  - name: a directory of the host that belongs to Apache's user
    environment: {<<: *kraft, KAFKA_LOG_DIRS: /tmp/kraft-combined-logs}
    volumes: ["1000:/tmp/kraft-combined-logs"]
    fails: 'user: "1000"'

  # confluentinc/cp-kafka
  - name: ZooKeeper, broker 0 and another user
    user: "1000"
    environment: {<<: *zookeeper, KAFKA_BROKER_ID: 0}

  - name: ZooKeeper and a volume
    environment: {<<: *zookeeper, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka:9092"}
    volumes: ["data:/var/lib/kafka/data"]
    client: kafka:9092
    check: [kafka-topics, --list, --bootstrap-server, "localhost:9092"]
    keeps: true

  - name: two advertised listeners without KAFKA_LISTENERS
    environment:
      <<: *zookeeper
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092,PLAINTEXT_HOST://localhost:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
      KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR: 1
    ports: ["29092:29092"]

  - name: user 0 and a directory of the host
    user: "0:0"
    environment: {<<: *zookeeper, KAFKA_LISTENERS: "PLAINTEXT://:9092"}
    volumes: ["0:/var/lib/kafka/data"]
    keeps: true

  - name: KRaft with a listener called BROKER
    environment:
      <<: *kraft
      CLUSTER_ID: kafka-cluster-01
      KAFKA_LISTENERS: BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093
      KAFKA_ADVERTISED_LISTENERS: BROKER://localhost:9092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: BROKER

  - name: a script that edits the start scripts
    environment: *kraft
    command: [bash, -c, "/tmp/update_run.sh && /etc/confluent/docker/run"]
    files:
      /tmp/extra.properties: num.partitions=7
      /tmp/update_run.sh: |
        #!/bin/sh
        sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
        sed -i 's/cub zk-ready/true/' /etc/confluent/docker/ensure
        echo "kafka-storage format --ignore-formatted --cluster-id=clusterclusterclusterA -c /etc/kafka/kafka.properties" >>/etc/confluent/docker/ensure
        sed -i '/docker\/configure/a cat /tmp/extra.properties >>/etc/kafka/kafka.properties' /etc/confluent/docker/run
    waits_for: '"cluster_id":"clusterclusterclusterA"'
    check: [sh, -c, "sluice consume orders -p 6 -e"]

  - name: the broker in the background of a topic job
    environment: *zookeeper
    command:
      - bash
      - -c
      - |
        /etc/confluent/docker/run &
        until nc -z localhost 9092; do sleep 0.1; done
        kafka-topics --bootstrap-server localhost:9092 --create --topic made-at-start --partitions 3 --replication-factor 1
        wait
    check: *has-topic

  - name: a topic job that uses ZooKeeper
    command: [sh, -c, "kafka-topics --create --zookeeper zookeeper:2181 --partitions 3 --topic orders"]
    fails: zookeeper

  # bitnami/kafka
  - name: Bitnami with a volume and a cluster id
    environment: {<<: *bitnami, KAFKA_KRAFT_CLUSTER_ID: kraft-cluster-id-001, KAFKA_HEAP_OPTS: -Xmx512m, BITNAMI_DEBUG: "true"}
    volumes: ["data:/bitnami/kafka"]
    keeps: true

  - name: Bitnami in CI, with a misspelt protocol map
    environment: {<<: *bitnami, KAFKA_CFG_LISTENERS_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"}

  - name: Bitnami without the controller's listener name or an advertised host
    environment:
      KAFKA_CFG_NODE_ID: 0
      KAFKA_CFG_PROCESS_ROLES: broker,controller
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 0@kafka:9093
      KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://:9092
    client: kafka:9092

  - name: Bitnami with ZooKeeper and an external listener
    environment:
      <<: *bitnami-zookeeper
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CLIENT:PLAINTEXT,EXTERNAL:PLAINTEXT
      KAFKA_CFG_LISTENERS: CLIENT://:9092,EXTERNAL://:9093
      KAFKA_CFG_ADVERTISED_LISTENERS: CLIENT://kafka:9092,EXTERNAL://localhost:9093
      KAFKA_CFG_INTER_BROKER_LISTENER_NAME: CLIENT
      KAFKA_ZOOKEEPER_TLS_VERIFY_HOSTNAME: "false"
    ports: ["9093:9093"]

  - name: Bitnami with only an advertised port
    environment: {<<: *bitnami-zookeeper, KAFKA_ADVERTISED_PORT: 9092, LOG4J_LOGGER_KAFKA: ERROR}
    client: kafka:9092

  - name: Bitnami with users
    environment:
      <<: *bitnami-zookeeper
      KAFKA_CFG_LISTENERS: SASL_PLAINTEXT://:9092,PLAINTEXT://:9094
      KAFKA_CFG_ADVERTISED_LISTENERS: SASL_PLAINTEXT://localhost:9093,PLAINTEXT://:9094
      KAFKA_CLIENT_USERS: admin,app
      KAFKA_CLIENT_PASSWORDS: first,second
    volumes: ["data:/bitnami"]
    ports: ["9093:9092"]
    client: localhost:9093 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=app -X sasl.password=second
    keeps: true

  - name: Bitnami's scripts in the background of a topic job
    environment: *bitnami
    entrypoint: [/bin/bash, /start.sh]
    files:
      /start.sh: |
        set -euo pipefail
        /opt/bitnami/scripts/kafka/setup.sh
        /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh &
        until (echo >/dev/tcp/localhost/9092) 2>/dev/null; do sleep 0.1; done
        /opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --create --if-not-exists --topic made-at-start
        tail -f /dev/null
    check: *has-topic

  - name: a directory of the host that belongs to Bitnami's user
    environment: *bitnami
    volumes: ["1001:/bitnami/kafka"]
    fails: 'user: "1001"'

  # These complete the forms above, and come from no single file.
  - name: the change that the error names
    user: "1001"
    environment: *bitnami
    volumes: ["1001:/bitnami/kafka"]
    keeps: true

  - name: Confluent's user by name, and one advertised port that is not 9092
    user: appuser
    environment: {<<: *zookeeper, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:29092"}
    ports: ["29092:29092"]

  - name: Bitnami's default user
    environment: {<<: *bitnami-zookeeper, KAFKA_CFG_LISTENERS: "SASL_PLAINTEXT://:9092", KAFKA_CFG_ADVERTISED_LISTENERS: "SASL_PLAINTEXT://localhost:9092"}
    client: localhost:9092 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=user -X sasl.password=bitnami
    check: [env, SLUICE_PASSWORD=bitnami, sluice, healthcheck, -b, "localhost:9092", --user, user, --sasl-mechanism, SCRAM-SHA-256]

  - name: a daemon that is stopped and started again
    command:
      - sh
      - -ec
      - |
        zookeeper-server-start.sh -daemon /opt/kafka/config/zookeeper.properties
        kafka-server-start.sh -daemon /opt/kafka/config/server.properties
        until sluice topic create made-at-start; do sleep 0.1; done
        kafka-server-stop.sh
        until grep -q '"msg":"stopped"' /opt/kafka/logs/server.log; do sleep 0.1; done
        nc -z localhost 2181
        exec kafka-server-start.sh /opt/kafka/config/server.properties
    check: *has-topic

  - name: another program has port 8080, as on the host's network
    command: [sh, -c, "nc -dkl 8080 & until nc -z 127.0.0.1 8080; do sleep 0.1; done; exec /etc/kafka/docker/run"]

  - name: a read-only root, and a data directory without a volume
    read_only: true
    environment: {<<: *kraft, KAFKA_LOG_DIRS: /var/lib/kafka/data}
    fails: mount a writable volume at /var/lib/kafka/data

  - name: a data directory that the image lacks
    environment: {<<: *kraft, KAFKA_LOG_DIRS: /data}
    fails: use a directory below /var/lib/sluice

  - name: the second broker of a ZooKeeper cluster
    environment: {<<: *zookeeper, KAFKA_BROKER_ID: 2}
    fails: KAFKA_SLUICE_SEEDS
