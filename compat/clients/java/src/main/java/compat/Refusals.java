package compat;

import static compat.Check.fails;
import static compat.Check.holds;
import static compat.Check.same;
import static compat.Check.that;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.errors.ElectionNotNeededException;
import org.apache.kafka.common.errors.NoReassignmentInProgressException;
import org.apache.kafka.common.errors.SecurityDisabledException;
import org.apache.kafka.common.errors.UnsupportedByAuthenticationException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Transactions and the administration of a cluster; what is not served yet must end at once, with an error that the client and its user understand. */
final class Refusals {
  private final Broker broker;

  Refusals(Broker broker) {
    this.broker = broker;
  }

  void run() {
    that("transactions: commit and abort", this::transactions);
    that("refused: group.protocol=consumer", this::newGroups);
    that("refused: share groups", this::shareGroups);
    Admin a = broker.admin;
    TopicPartition tp = new TopicPartition("made", 0);
    that("electLeaders", () -> fails(ElectionNotNeededException.class, () -> a.electLeaders(ElectionType.PREFERRED, Set.of(tp)).all().get()));
    that("alterPartitionReassignments", () -> fails(NoReassignmentInProgressException.class,
        () -> a.alterPartitionReassignments(Map.of(tp, Optional.empty())).all().get()));
    that("listPartitionReassignments", () -> holds(a.listPartitionReassignments().reassignments().get().isEmpty(), "something moves"));
    that("describeMetadataQuorum", () -> holds(a.describeMetadataQuorum().quorumInfo().get().voters().size() == 1, "not one voter"));
    that("describeLogDirs", () -> holds(a.describeLogDirs(List.of(1)).allDescriptions().get().containsKey(1), "nothing of broker 1"));
    that("describeAcls", () -> fails(SecurityDisabledException.class, () -> a.describeAcls(AclBindingFilter.ANY).values().get()));
    unsupported("describeClientQuotas", () -> a.describeClientQuotas(ClientQuotaFilter.all()).entities().get());
    that("describeUserScramCredentials", () -> same(Map.of(), a.describeUserScramCredentials().all().get()));
    that("describeDelegationToken", () -> fails(UnsupportedByAuthenticationException.class, () -> a.describeDelegationToken().delegationTokens().get()));
    that("describeProducers", () -> holds(a.describeProducers(List.of(tp)).all().get().containsKey(tp), "nothing of " + tp));
    that("listTransactions", () -> holds(a.listTransactions().all().get().stream().anyMatch(t -> t.transactionalId().equals("t")), "no t"));
    that("describeFeatures", () -> holds(a.describeFeatures().featureMetadata().get().finalizedFeatures().containsKey("metadata.version"), "no metadata.version"));
  }

  private void unsupported(String name, Callable<?> call) {
    that("refused: " + name, () -> promptly(UnsupportedVersionException.class, call));
  }

  private static <E extends Throwable> E promptly(Class<E> kind, Callable<?> call) {
    long began = System.nanoTime();
    E e = fails(kind, call);
    holds(System.nanoTime() - began < 5_000_000_000L, "it took " + (System.nanoTime() - began) / 1_000_000 + " ms");
    return e;
  }

  private void transactions() throws Exception {
    try (KafkaProducer<String, String> p = broker.producer("transactional.id", "t", "max.block.ms", 20_000)) {
      p.initTransactions();
      for (boolean commit : new boolean[] {true, false, true}) {
        p.beginTransaction();
        p.send(new ProducerRecord<>("made", "k", "in a transaction")).get();
        if (commit) {
          p.commitTransaction();
        } else {
          p.abortTransaction();
        }
      }
    }
  }

  private void newGroups() {
    try (KafkaConsumer<String, String> c = broker.consumer("group.id", "new", "group.protocol", "consumer")) {
      c.subscribe(List.of("made"));
      promptly(UnsupportedVersionException.class, () -> {
        while (true) {
          c.poll(Duration.ofMillis(100));
        }
      });
    }
  }

  private void shareGroups() {
    try (KafkaShareConsumer<String, String> c = new KafkaShareConsumer<>(
        broker.settings("group.id", "share"), new StringDeserializer(), new StringDeserializer())) {
      c.subscribe(List.of("made"));
      promptly(UnsupportedVersionException.class, () -> {
        while (true) {
          c.poll(Duration.ofMillis(100));
        }
      });
    }
  }
}
