package compat;

import static compat.Check.fails;
import static compat.Check.holds;
import static compat.Check.same;
import static compat.Check.that;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.errors.ElectionNotNeededException;
import org.apache.kafka.common.errors.NoReassignmentInProgressException;
import org.apache.kafka.common.errors.SecurityDisabledException;
import org.apache.kafka.common.errors.UnsupportedByAuthenticationException;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/** Transactions and the administration of a cluster without security settings. */
final class ClusterAdmin {
  private final Broker broker;

  ClusterAdmin(Broker broker) {
    this.broker = broker;
  }

  void run() {
    that("transactions: commit and abort", this::transactions);
    Admin a = broker.admin;
    TopicPartition tp = new TopicPartition("made", 0);
    that("electLeaders", () -> fails(ElectionNotNeededException.class, () -> a.electLeaders(ElectionType.PREFERRED, Set.of(tp)).all().get()));
    that("alterPartitionReassignments", () -> fails(NoReassignmentInProgressException.class,
        () -> a.alterPartitionReassignments(Map.of(tp, Optional.empty())).all().get()));
    that("listPartitionReassignments", () -> holds(a.listPartitionReassignments().reassignments().get().isEmpty(), "something moves"));
    that("describeMetadataQuorum", () -> holds(a.describeMetadataQuorum().quorumInfo().get().voters().size() == 1, "not one voter"));
    that("describeLogDirs", () -> holds(a.describeLogDirs(List.of(1)).allDescriptions().get().containsKey(1), "nothing of broker 1"));
    that("describeAcls", () -> fails(SecurityDisabledException.class, () -> a.describeAcls(AclBindingFilter.ANY).values().get()));
    that("describeClientQuotas", () -> same(Map.of(), a.describeClientQuotas(ClientQuotaFilter.all()).entities().get()));
    that("describeUserScramCredentials", () -> same(Map.of(), a.describeUserScramCredentials().all().get()));
    that("describeDelegationToken", () -> fails(UnsupportedByAuthenticationException.class, () -> a.describeDelegationToken().delegationTokens().get()));
    that("describeProducers", () -> holds(a.describeProducers(List.of(tp)).all().get().containsKey(tp), "nothing of " + tp));
    that("listTransactions", () -> holds(a.listTransactions().all().get().stream().anyMatch(t -> t.transactionalId().equals("t")), "no t"));
    that("describeFeatures", () -> holds(a.describeFeatures().featureMetadata().get().finalizedFeatures().containsKey("metadata.version"), "no metadata.version"));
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
}
