import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TransactionAbortedException;

/** Transactional producers. A value is "client/transaction/number", and a copy's is followed by "/" and the original's. */
final class Transactions {
    private final Workload workload;

    Transactions(Workload workload) {
        this.workload = workload;
    }

    /** Commits most transactions and aborts some. Then it dies in one, which the next producer with its id must abort. */
    void write(Random random, String id, List<TopicPartition> partitions) {
        Writer writer = new Writer(id);
        try {
            for (int left = random.nextInt(20); workload.writing.running; left--) {
                writer.begin();
                for (int records = 1 + random.nextInt(6); records > 0; records--) {
                    writer.send(partitions.get(random.nextInt(partitions.size())), "");
                    Workload.pause(random.nextInt(12));
                }

                if (left == 0) {
                    writer.producer.flush();
                    break;
                } else if (random.nextInt(5) == 0) {
                    writer.abort();
                } else {
                    writer.commit();
                }
                Workload.pause(random.nextInt(150));
            }
        } finally {
            writer.producer.close(Duration.ZERO);
        }

        if (!workload.writing.running) {
            new Writer(id).producer.close();
        }
    }

    /** Copies a topic exactly once, as a member of a group. It aborts some transactions, and then reads their records again. */
    void copy(Random random, String protocol, String topic, boolean roams) {
        Writer writer = new Writer("copier-" + protocol + (roams ? "-roaming" : ""));
        Map<String, String> settings = Map.of("group.id", topic, "group.protocol", protocol,
                "isolation.level", "read_committed", "enable.auto.commit", "false");
        try (writer.producer; var consumer = workload.consumer(settings)) {
            Groups.Member member = new Groups.Member(consumer, topic, roams, random, p -> {});
            while (workload.reading.running) {
                ConsumerRecords<String, String> records = member.poll();
                if (records.isEmpty()) {
                    continue;
                }

                if (tryCopy(writer, consumer, records, random.nextInt(8) > 0)) {
                    records.nextOffsets().forEach((p, next) -> workload.processed.merge(p, next.offset(), Math::max));
                } else {
                    writer.abort();
                    records.partitions().forEach(p -> consumer.seek(p, records.records(p).get(0).offset()));
                }
                Workload.pause(random.nextInt(200));
            }
        }
    }

    /** Returns false if the transaction is still open. */
    private static boolean tryCopy(Writer writer, KafkaConsumer<String, String> consumer, ConsumerRecords<String, String> records,
            boolean commits) {
        writer.begin();
        records.forEach(r -> writer.send(new TopicPartition(r.topic() + "-copy", r.partition()), "/" + r.value()));
        try {
            writer.producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        } catch (KafkaException error) {
            if (!isRebalance(error)) {
                throw error;
            }
            return false;
        }

        if (commits) {
            writer.commit();
        }
        return commits;
    }

    private static boolean isRebalance(Throwable error) {
        return error instanceof CommitFailedException || error.getCause() instanceof CommitFailedException;
    }

    private final class Writer {
        final KafkaProducer<String, String> producer;
        private final int client = workload.newClient();
        private int transaction = -1;
        private int sent;

        Writer(String id) {
            producer = workload.producer(Map.of("transactional.id", id));
            producer.initTransactions();
        }

        void begin() {
            transaction++;
            sent = 0;
            Events.print("txn-begin", client);
            producer.beginTransaction();
        }

        void send(TopicPartition to, String suffix) {
            String value = client + "/" + transaction + "/" + sent++ + suffix;
            Events.print("txn-send", client, to, -1, value);
            producer.send(new ProducerRecord<>(to.topic(), to.partition(), null, value), (stored, error) -> {
                if (error == null) {
                    Events.print("txn-acked", client, to, stored.offset(), value);
                } else if (!(error instanceof TransactionAbortedException) && !isRebalance(error)) {
                    Events.failed("transactional send of " + value + " to " + to, error);
                }
            });
        }

        void commit() {
            Events.print("txn-commit", client);
            producer.commitTransaction();
            Events.print("txn-committed", client);
        }

        void abort() {
            producer.abortTransaction();
            Events.print("txn-aborted", client);
        }
    }
}
