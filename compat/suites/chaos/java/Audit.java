import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.TopicPartition;

/** Clients that only observe. */
final class Audit {
    private static final Map<String, String> READ_COMMITTED = Map.of("isolation.level", "read_committed");

    private final Workload workload;
    private final Admin admin;

    Audit(Workload workload, Admin admin) {
        this.workload = workload;
        this.admin = admin;
    }

    /** Asks for the ends of some topics, and for the offsets of their groups. */
    void askOffsets(List<String> topics) throws ExecutionException, InterruptedException {
        Events.print("ask", 0);
        ends(Workload.partitions(topics)).forEach((p, end) -> Events.print("latest", 0, p, end));
        for (String topic : topics) {
            var offsets = admin.listConsumerGroupOffsets(topic).partitionsToOffsetAndMetadata().get();
            for (TopicPartition p : Workload.partitions(List.of(topic))) {
                Events.print("group-offset", 0, p, offsets.get(p) == null ? -1 : offsets.get(p).offset());
            }
        }
        Workload.pause(300);
    }

    /** Reads transactions as they commit. */
    void follow(List<TopicPartition> inputs, List<TopicPartition> copies) {
        int client = workload.newClient();
        List<TopicPartition> all = new ArrayList<>(inputs);
        all.addAll(copies);
        try (var consumer = workload.consumer(READ_COMMITTED)) {
            consumer.assign(all);
            while (workload.reading.running) {
                consumer.poll(Workload.POLL).forEach(record -> Events.print("txn-read", client, record));
            }
        }
    }

    /** Prints all committed records, with a prefix to the kind of event. It returns the offset after each partition's last. */
    Map<TopicPartition, Long> readAll(String prefix, List<TopicPartition> partitions) throws ExecutionException, InterruptedException {
        Map<TopicPartition, Long> ends = ends(partitions);
        ends.forEach((p, end) -> Events.print(prefix + "end", 0, p, end));

        Map<TopicPartition, Long> afterLast = new HashMap<>();
        try (var consumer = workload.consumer(READ_COMMITTED)) {
            consumer.assign(partitions);
            boolean complete = Workload.await(() -> {
                for (var record : consumer.poll(Workload.POLL)) {
                    Events.print(prefix + "stored", 0, record);
                    afterLast.put(new TopicPartition(record.topic(), record.partition()), record.offset() + 1);
                }
                return partitions.stream().allMatch(p -> consumer.position(p) >= ends.get(p));
            });
            if (!complete) {
                throw new IllegalStateException("the last read has reached " + afterLast + " of " + ends);
            }
        }
        return afterLast;
    }

    private Map<TopicPartition, Long> ends(List<TopicPartition> partitions) throws ExecutionException, InterruptedException {
        Map<TopicPartition, OffsetSpec> latest = new HashMap<>();
        partitions.forEach(p -> latest.put(p, OffsetSpec.latest()));

        Map<TopicPartition, Long> ends = new HashMap<>();
        admin.listOffsets(latest).all().get().forEach((p, end) -> ends.put(p, end.offset()));
        return ends;
    }
}
