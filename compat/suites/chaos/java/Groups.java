import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;

/** Members of groups, with either protocol. A group that reads a topic has the topic's name. */
final class Groups {
    private final Workload workload;

    Groups(Workload workload) {
        this.workload = workload;
    }

    /** Reads a topic, and commits after each poll. */
    void consume(Random random, String protocol, String topic, boolean roams) {
        int client = workload.newClient();
        try (var consumer = workload.consumer(Map.of("group.id", topic, "group.protocol", protocol, "enable.auto.commit", "false"))) {
            Member member = new Member(consumer, topic, roams, random, p -> Events.print("assigned", client, p, -1));
            while (workload.reading.running) {
                ConsumerRecords<String, String> records = member.poll();
                records.forEach(record -> Events.print("read", client, record));
                if (!records.isEmpty()) {
                    commit(client, consumer, records.nextOffsets());
                    Workload.pause(random.nextInt(200));
                }
            }
        }
    }

    private void commit(int client, KafkaConsumer<String, String> consumer, Map<TopicPartition, OffsetAndMetadata> offsets) {
        offsets.forEach((p, next) -> {
            Events.print("commit", client, p, next.offset());
            workload.processed.merge(p, next.offset(), Math::max);
        });
        try {
            consumer.commitSync(offsets);
            offsets.forEach((p, next) -> Events.print("committed", client, p, next.offset()));
        } catch (CommitFailedException | RebalanceInProgressException rebalanced) {
            // The next owner reads the records again.
        }
    }

    /**
     * Founds a group, and leaves it after a few seconds. With the classic protocol it rebalances without a pause, so
     * that a coordinator that moves is likely to be between a JoinGroup and its SyncGroup.
     */
    void brief(Random random, String protocol) {
        long end = System.nanoTime() + Duration.ofSeconds(2 + random.nextInt(8)).toNanos();
        try (var consumer = workload.consumer(Map.of("group.id", "brief-" + workload.newClient(), "group.protocol", protocol))) {
            consumer.subscribe(List.of(Workload.IDLE));
            while (workload.writing.running && System.nanoTime() - end < 0) {
                boolean rebalances = protocol.equals("classic");
                if (rebalances && !consumer.assignment().isEmpty()) {
                    consumer.enforceRebalance();
                }
                consumer.poll(rebalances ? Duration.ofMillis(10) : Workload.POLL);
            }
        }
    }

    /**
     * A subscribed consumer. One that roams changes its subscription every few seconds, which moves partitions between
     * members. It does not leave instead: the client does not retry a LeaveGroup, and the group would wait 45 s.
     */
    static final class Member implements ConsumerRebalanceListener {
        private final KafkaConsumer<String, String> consumer;
        private final String topic;
        private final boolean roams;
        private final Random random;
        private final java.util.function.Consumer<TopicPartition> assigned;
        private long nextChange;

        Member(KafkaConsumer<String, String> consumer, String topic, boolean roams, Random random,
                java.util.function.Consumer<TopicPartition> assigned) {
            this.consumer = consumer;
            this.topic = topic;
            this.roams = roams;
            this.random = random;
            this.assigned = assigned;
            subscribe(topic);
        }

        ConsumerRecords<String, String> poll() {
            if (roams && System.nanoTime() - nextChange > 0) {
                subscribe(consumer.subscription().contains(topic) ? Workload.IDLE : topic);
            }
            return consumer.poll(Workload.POLL);
        }

        private void subscribe(String to) {
            consumer.subscribe(List.of(to), this);
            nextChange = System.nanoTime() + Duration.ofSeconds(3 + random.nextInt(10)).toNanos();
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            partitions.forEach(assigned);
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
    }
}
