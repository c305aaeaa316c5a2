package compat;

import static compat.Check.same;
import static compat.Check.soon;
import static compat.Check.that;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Share consumers (KIP-932). Each check uses a topic and a group of the same name. */
final class ShareConsumers {
  private static final int PATIENCE = 30;
  private final Broker broker;

  ShareConsumers(Broker broker) {
    this.broker = broker;
  }

  void run() {
    that("share: accept, release and reject survive kill -9", this::acknowledgements);
    that("share: renew", this::renew);
    that("share: a closing consumer releases its records", this::closing);
    that("share: delivery limit and dead-letter topic", this::deadLetters);
    that("share: read_committed", this::readCommitted);
  }

  private void queue(String name, Map<String, String> settings) throws Exception {
    broker.topic(name, 1);
    List<AlterConfigOp> changes = new ArrayList<>(List.of(set("share.auto.offset.reset", "earliest")));
    settings.forEach((key, value) -> changes.add(set(key, value)));
    broker.admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), changes)).all().get();
  }

  private static AlterConfigOp set(String key, String value) {
    return new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
  }

  private KafkaShareConsumer<String, String> consumer(String name) {
    KafkaShareConsumer<String, String> c = new KafkaShareConsumer<>(
        broker.settings("group.id", name, "share.acknowledgement.mode", "explicit"), new StringDeserializer(), new StringDeserializer());
    c.subscribe(List.of(name));
    return c;
  }

  /** Requires the next deliveries, each given as value and delivery count, and commits an acknowledgement for each. */
  private static void expect(KafkaShareConsumer<String, String> c, Function<String, AcknowledgeType> outcome, String... want) throws Exception {
    List<String> got = new ArrayList<>();
    soon("deliveries " + List.of(want), PATIENCE, () -> {
      for (ConsumerRecord<String, String> r : c.poll(Duration.ofMillis(100))) {
        got.add(r.value() + " " + r.deliveryCount().orElseThrow());
        c.acknowledge(r, outcome.apply(r.value()));
      }
      c.commitSync().values().forEach(error -> same(Optional.empty(), error));
      return got.size() >= want.length;
    });
    same(List.of(want), got);
  }

  /**
   * After a commit the client may fetch once more without a poll, which is another delivery of a released record. So the test
   * receives the delivery that follows the first release, and sends the second release with the request that closes the session.
   */
  private void acknowledgements() throws Exception {
    queue("outcomes", Map.of());
    broker.fill("outcomes", "ACCEPT", "RELEASE", "REJECT");
    List<String> released = new ArrayList<>();
    try (KafkaShareConsumer<String, String> c = consumer("outcomes")) {
      expect(c, AcknowledgeType::valueOf, "ACCEPT 1", "RELEASE 1", "REJECT 1");
      List<String> again = new ArrayList<>();
      soon("the second delivery", PATIENCE, () -> {
        for (ConsumerRecord<String, String> r : c.poll(Duration.ofMillis(100))) {
          again.add(r.value() + " " + r.deliveryCount().orElseThrow());
          c.acknowledge(r, AcknowledgeType.RELEASE);
        }
        return !again.isEmpty();
      });
      same(List.of("RELEASE 2"), again);
      c.setAcknowledgementCommitCallback((offsets, error) -> released.add(offsets.values() + " " + error));
    }
    same(List.of("[[1]] null"), released);
    broker.process("crash");
    broker.fill("outcomes", "last");
    try (KafkaShareConsumer<String, String> c = consumer("outcomes")) {
      expect(c, value -> AcknowledgeType.ACCEPT, "RELEASE 3", "last 1");
    }
  }

  private void renew() throws Exception {
    queue("renewed", Map.of());
    broker.fill("renewed", "slow");
    try (KafkaShareConsumer<String, String> c = consumer("renewed")) {
      expect(c, value -> AcknowledgeType.RENEW, "slow 1");
      expect(c, value -> AcknowledgeType.ACCEPT, "slow 1");
    }
  }

  private void closing() throws Exception {
    queue("abandoned", Map.of("share.record.lock.duration.ms", "60000"));
    broker.fill("abandoned", "job");
    try (KafkaShareConsumer<String, String> c = consumer("abandoned")) {
      soon("the first delivery", PATIENCE, () -> !c.poll(Duration.ofMillis(100)).isEmpty());
    }
    try (KafkaShareConsumer<String, String> c = consumer("abandoned")) {
      expect(c, value -> AcknowledgeType.ACCEPT, "job 2");
    }
  }

  private void deadLetters() throws Exception {
    broker.topic("dlq.poisoned", 1, "errors.deadletterqueue.group.enable", "true");
    queue("poisoned", Map.of("share.delivery.count.limit", "2",
        "errors.deadletterqueue.topic.name", "dlq.poisoned", "errors.deadletterqueue.copy.record.enable", "true"));
    broker.fill("poisoned", "poison");
    try (KafkaShareConsumer<String, String> c = consumer("poisoned")) {
      expect(c, value -> AcknowledgeType.RELEASE, "poison 1", "poison 2");
    }
    same(List.of("poison"), broker.values("dlq.poisoned", 1));
  }

  private void readCommitted() throws Exception {
    queue("isolated", Map.of("share.isolation.level", "read_committed"));
    try (KafkaProducer<String, String> p = broker.producer("transactional.id", "isolated");
        KafkaShareConsumer<String, String> c = consumer("isolated")) {
      p.initTransactions();
      p.beginTransaction();
      p.send(new ProducerRecord<>("isolated", "aborted")).get();
      p.abortTransaction();
      p.beginTransaction();
      p.send(new ProducerRecord<>("isolated", "committed"));
      p.commitTransaction();
      expect(c, value -> AcknowledgeType.ACCEPT, "committed 1");
    }
  }
}
