import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Idempotent producers that do not wait for their sends. A value is "client/0/number", counted in each partition. */
final class Producers {
    private final Workload workload;

    Producers(Workload workload) {
        this.workload = workload;
    }

    /** Writes until the end of the run. */
    void lasting(Random random, List<TopicPartition> partitions) {
        try (Sender sender = new Sender()) {
            while (workload.writing.running) {
                sender.send(partitions.get(random.nextInt(partitions.size())));
                Workload.pause(random.nextInt(20));
            }
        }
    }

    /**
     * Writes a few batches to each partition, and closes. A partition's first batch is followed by the next while it is in
     * flight, or while it waits for a retry: a change of leader must not let the second overtake it.
     */
    void brief(Random random, List<TopicPartition> partitions) {
        List<TopicPartition> order = new ArrayList<>(partitions);
        Collections.shuffle(order, random);
        try (Sender sender = new Sender()) {
            for (int i = 0; i < order.size(); i++) {
                sender.send(order.get(i));
                Workload.pause(6 + random.nextInt(20)); // longer than linger.ms
                sender.send(order.get(i));
                sender.send(order.get(random.nextInt(i + 1)));
                Workload.pause(random.nextInt(50));
            }
            order.forEach(sender::send);
        }
    }

    private final class Sender implements AutoCloseable {
        private final int client = workload.newClient();
        private final KafkaProducer<String, String> producer = workload.producer(Map.of());
        private final Map<TopicPartition, Integer> sent = new HashMap<>();

        void send(TopicPartition to) {
            String value = client + "/0/" + (sent.merge(to, 1, Integer::sum) - 1);
            Events.print("send", client, to, -1, value);
            producer.send(new ProducerRecord<>(to.topic(), to.partition(), null, value), (stored, error) -> {
                if (error == null) {
                    Events.print("acked", client, to, stored.offset(), value);
                } else {
                    Events.failed("send of " + value + " to " + to, error);
                }
            });
        }

        @Override
        public void close() {
            producer.close();
        }
    }
}
