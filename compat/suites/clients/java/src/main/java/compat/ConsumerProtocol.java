package compat;

import static compat.Check.fails;
import static compat.Check.same;
import static compat.Check.soon;
import static compat.Check.that;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.UnsupportedAssignorException;

/** Consumers with group.protocol=consumer (KIP-848). */
final class ConsumerProtocol {
  private static final int PATIENCE = 30;
  private final Broker broker;

  ConsumerProtocol(Broker broker) {
    this.broker = broker;
  }

  void run() {
    for (String assignor : List.of("uniform", "range")) {
      that("KIP-848: incremental rebalance with " + assignor, () -> rebalance(assignor));
    }
    that("KIP-848: unknown assignor", this::unknownAssignor);
    that("KIP-848: regular expression and transactional offsets", this::regexAndTransaction);
    that("KIP-848: online migration from and to the classic protocol", this::migration);
  }

  private KafkaConsumer<String, String> consumer(String group, String assignor) {
    return broker.consumer("group.id", group, "group.protocol", "consumer", "group.remote.assignor", assignor);
  }

  private GroupType type(String group) throws Exception {
    return broker.admin.describeConsumerGroups(List.of(group)).all().get().get(group).type();
  }

  private void rebalance(String assignor) throws Exception {
    String name = "incremental-" + assignor;
    broker.topic(name, 4);
    try (Member a = new Member(consumer(name, assignor), name)) {
      soon("one member has all partitions", PATIENCE, () -> a.held.size() == 4);
      try (Member b = new Member(consumer(name, assignor), name)) {
        soon("each member has two partitions", PATIENCE, () -> a.held.size() == 2 && b.held.size() == 2);
        broker.process("crash");
        // Each member commits, so it has found the coordinator again and can send its leave request.
        try (KafkaProducer<String, String> p = broker.producer()) {
          for (int partition = 0; partition < 4; partition++) {
            p.send(new ProducerRecord<>(name, partition, null, "x"));
          }
        }
        soon("records arrive after kill -9", PATIENCE, () -> a.values.size() == 2 && b.values.size() == 2);
      }
      soon("the partitions return", PATIENCE, () -> a.held.size() == 4);
      same(2, a.revoked.get());
      same(GroupType.CONSUMER, type(name));
    }
  }

  private void unknownAssignor() {
    try (KafkaConsumer<String, String> c = consumer("unknown-assignor", "none")) {
      c.subscribe(List.of("any"));
      fails(UnsupportedAssignorException.class, () -> c.poll(Duration.ofSeconds(PATIENCE)));
    }
  }

  private void regexAndTransaction() throws Exception {
    broker.topic("regex-1", 1);
    broker.topic("regex-1x", 1);
    broker.fill("regex-1", "x");
    TopicPartition matched = new TopicPartition("regex-1", 0);
    try (KafkaConsumer<String, String> c = consumer("regex", "uniform");
        KafkaProducer<String, String> p = broker.producer("transactional.id", "regex")) {
      c.subscribe(new SubscriptionPattern("regex-[0-9]"));
      soon("the record arrives", PATIENCE, () -> !c.poll(Duration.ofMillis(100)).isEmpty());
      same(Set.of(matched), c.assignment());
      p.initTransactions();
      p.beginTransaction();
      p.sendOffsetsToTransaction(Map.of(matched, new OffsetAndMetadata(1)), c.groupMetadata());
      p.commitTransaction();
      same(1L, c.committed(Set.of(matched)).get(matched).offset());
    }
  }

  private void migration() throws Exception {
    String name = "migrating";
    broker.topic(name, 4);
    try (Member classic = new Member(broker.consumer("group.id", name, "group.protocol", "classic", "heartbeat.interval.ms", 200), name)) {
      soon("the classic member has all partitions", PATIENCE, () -> classic.held.size() == 4);
      try (Member upgraded = new Member(consumer(name, "uniform"), name)) {
        soon("each member has two partitions", PATIENCE, () -> classic.held.size() == 2 && upgraded.held.size() == 2);
        same(GroupType.CONSUMER, type(name));
      }
      soon("the group is classic again", PATIENCE, () -> classic.held.size() == 4 && type(name) == GroupType.CLASSIC);
    }
  }
}
