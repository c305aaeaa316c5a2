# What the Kafka modules of Testcontainers set, copy in, run and wait for. The sources are testcontainers-kafka 2.0.5 for Java,
# modules/kafka 0.40.0 for Go, testcontainers 4.15.0 for Python, @testcontainers/kafka 12.2.0, and the repository of the module
# for .NET. The engine has published the clients' port as 32768.
shared:
  - &base
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT
    KAFKA_INTER_BROKER_LISTENER_NAME: BROKER
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
    KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: 1
    KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
    KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
    KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: "9223372036854775807"
    KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  - &zookeeper
    <<: *base
    KAFKA_BROKER_ID: 1
    KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092
  - &kraft
    <<: *base
    KAFKA_NODE_ID: 1
    KAFKA_PROCESS_ROLES: broker,controller
    KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
    KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
    KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9094
  - &id 4L6g3nShT-eMCtK--X86sw
  - &running Transitioning from RECOVERY to RUNNING
  - &started '\[KafkaServer id=\d+\] started'
  - &poll while [ ! -f /tmp/testcontainers_start.sh ]; do sleep 0.1; done; /tmp/testcontainers_start.sh
  - &java
    command: [sh, -c, *poll]
    script_path: /tmp/testcontainers_start.sh
    ports: ["32768:9092"]
    waits_for: *running
  - &older-java
    entrypoint: [sh]
    command: [-c, *poll]
    script_path: /tmp/testcontainers_start.sh
    ports: ["32768:9093"]
  - &python
    command: [sh, -c, "while [ ! -f /tc-start.sh ]; do sleep 0.1; done; sh /tc-start.sh"]
    script_path: /tc-start.sh
    ports: ["32768:9093"]
  - &dotnet
    entrypoint: [/bin/sh, -c]
    command: ["while [ ! -f /testcontainers.sh ]; do sleep 0.1; done; /testcontainers.sh"]
    script_path: /testcontainers.sh
    ports: ["32768:9092"]
  - &dotnet-listeners
    KAFKA_LISTENERS: PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
    KAFKA_BROKER_ID: 1
    KAFKA_NODE_ID: 1
    KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9094
    CLUSTER_ID: *id
  - &with-zookeeper |
    #!/bin/bash
    export KAFKA_ADVERTISED_LISTENERS=BROKER://kafka:9092,PLAINTEXT://localhost:32768
    echo '' > /etc/confluent/docker/ensure
    echo 'clientPort=2181' > zookeeper.properties
    echo 'dataDir=/var/lib/zookeeper/data' >> zookeeper.properties
    zookeeper-server-start zookeeper.properties &
    /etc/confluent/docker/run

forms:
  - name: Java, Apache and native
    <<: *java
    environment:
      <<: *kraft
      CLUSTER_ID: *id
      KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://kafka:9093
      /etc/kafka/docker/run

  - name: Java, Confluent, with a further listener
    <<: *java
    environment:
      <<: *kraft
      CLUSTER_ID: *id
      KAFKA_LISTENERS: CONTROLLER://0.0.0.0:9094,TC-0://kafka:19092,PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: TC-0:PLAINTEXT,BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://kafka:9093,TC-0://kafka:19092
      /etc/confluent/docker/run
    check: [sluice, healthcheck, -b, "kafka:19092"]

  - name: Java, the deprecated class with ZooKeeper
    <<: *older-java
    environment: {<<: *zookeeper, KAFKA_ZOOKEEPER_CONNECT: "localhost:2181"}
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://kafka:9092
      echo '' > /etc/confluent/docker/ensure
      echo 'clientPort=2181' > /tmp/zookeeper.properties
      echo 'dataDir=/var/lib/zookeeper/data' >> /tmp/zookeeper.properties
      zookeeper-server-start /tmp/zookeeper.properties &
      /etc/confluent/docker/run
    waits_for: *started

  - name: Java, the deprecated class with KRaft
    <<: *older-java
    environment: {<<: *kraft, KAFKA_BROKER_ID: 1, CLUSTER_ID: *id}
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://kafka:9092
      sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
      echo 'kafka-storage format --ignore-formatted -t "4L6g3nShT-eMCtK--X86sw" -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure
      /etc/confluent/docker/run
    waits_for: *running

  - name: Go
    entrypoint: [sh]
    command: [-c, "while [ ! -f /usr/sbin/testcontainers_start.sh ]; do sleep 0.1; done; bash /usr/sbin/testcontainers_start.sh"]
    environment:
      <<: *kraft
      KAFKA_BROKER_ID: 1
      KAFKA_REST_BOOTSTRAP_SERVERS: PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094
    ports: ["32768:9093"]
    script_path: /usr/sbin/testcontainers_start.sh
    script: |
      #!/bin/bash
      source /etc/confluent/docker/bash-config
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://kafka:9092
      sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
      echo 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure
      echo '' > /etc/confluent/docker/ensure
      /etc/confluent/docker/configure
      /etc/confluent/docker/launch
    waits_for: *running
    # Each start formats with a new id, as after a restart of the container.
    volumes: ["data:/var/lib/sluice"]
    keeps: true

  - name: Python with ZooKeeper
    <<: *python
    environment: {<<: *zookeeper, KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: 10000000}
    script: |
      #!/bin/bash
      echo 'clientPort=2181' > zookeeper.properties
      echo 'dataDir=/var/lib/zookeeper/data' >> zookeeper.properties
      zookeeper-server-start zookeeper.properties &
      export KAFKA_ZOOKEEPER_CONNECT='localhost:2181'
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://$(hostname -i):9092
      . /etc/confluent/docker/bash-config
      /etc/confluent/docker/configure
      /etc/confluent/docker/launch
    waits_for: *started

  - name: Python with KRaft
    <<: *python
    environment: {<<: *kraft, KAFKA_BROKER_ID: 1, CLUSTER_ID: MkU3OEVBNTcwNTJENDM2Qk, KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: 10000000}
    script: |
      #!/bin/bash
      sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
      echo 'kafka-storage format --ignore-formatted -t MkU3OEVBNTcwNTJENDM2Qk -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,BROKER://$(hostname -i | cut -d' ' -f1):9092
      . /etc/confluent/docker/bash-config
      /etc/confluent/docker/configure
      /etc/confluent/docker/launch
    waits_for: Kafka Server started

  - name: Node.js with ZooKeeper
    <<: *older-java
    environment:
      <<: *zookeeper
      KAFKA_ADVERTISED_LISTENERS: BROKER://localhost:9092
      KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE: "false"
      KAFKA_ZOOKEEPER_CONNECT: localhost:2181
    script: *with-zookeeper
    listens: [9093, 2181]

  - name: Node.js with KRaft
    <<: *older-java
    environment: {<<: *kraft, KAFKA_BROKER_ID: 1, CLUSTER_ID: *id, KAFKA_ADVERTISED_LISTENERS: "BROKER://localhost:9092"}
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=BROKER://kafka:9092,PLAINTEXT://localhost:32768
      /etc/confluent/docker/run
    listens: [9093]

  # The module's listener also has TLS, from a keystore that its user supplies.
  - name: Node.js with KRaft and a SCRAM user
    <<: *older-java
    environment:
      <<: *kraft
      CLUSTER_ID: *id
      KAFKA_LISTENERS: SECURE://0.0.0.0:9096,PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
      KAFKA_LISTENER_NAME_SECURE_SCRAM-SHA-512_SASL_JAAS_CONFIG: org.apache.kafka.common.security.scram.ScramLoginModule required;
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=BROKER://kafka:9092,PLAINTEXT://localhost:32768,SECURE://kafka:9096
      echo 'kafka-storage format --ignore-formatted -t "4L6g3nShT-eMCtK--X86sw" -c /etc/kafka/kafka.properties --add-scram "SCRAM-SHA-512=[name=app,password=secret]"' >> /etc/confluent/docker/configure
      /etc/confluent/docker/run
    listens: [9093, 9096]
    check:
      - sh
      - -c
      - SLUICE_PASSWORD=secret sluice healthcheck -b kafka:9096 --user app --sasl-mechanism SCRAM-SHA-512 && ! grep -rq password=secret /var/lib/sluice

  - name: .NET, Apache
    <<: *dotnet
    environment: {<<: [*dotnet-listeners, *kraft]}
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:32768,BROKER://kafka:9093,
      exec /etc/kafka/docker/run
    waits_for: *running

  - name: .NET, Confluent with KRaft
    <<: *dotnet
    environment: {<<: [*dotnet-listeners, *kraft]}
    script: |
      #!/bin/bash
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:32768,BROKER://kafka:9093
      exec /etc/confluent/docker/run
    waits_for: *running

  - name: .NET, Confluent with ZooKeeper
    <<: *dotnet
    environment: {<<: [*dotnet-listeners, *base], KAFKA_ZOOKEEPER_CONNECT: "localhost:2181"}
    script: |
      #!/bin/bash
      echo '' > /etc/confluent/docker/ensure
      echo 'clientPort=2181' > zookeeper.properties
      zookeeper-server-start zookeeper.properties &
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:32768,BROKER://kafka:9093
      exec /etc/confluent/docker/run
    waits_for: *started
