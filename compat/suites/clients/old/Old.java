import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Runs one step of compat/suites/clients/old/run with Kafka's Java client 0.11: Old SERVERS STEP TOPIC [NUMBER...]. */
public class Old {
    public static void main(String[] args) throws Exception {
        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        String topic = args[2];

        switch (args[1]) {
            case "produce" -> produce(config, topic, Integer.parseInt(args[3]), Integer.parseInt(args[4]));
            case "consume" -> consume(config, topic, Integer.parseInt(args[3]));
            default -> administer(config, topic, args);
        }
    }

    static void administer(Properties config, String topic, String[] args) throws Exception {
        try (AdminClient admin = AdminClient.create(config)) {
            switch (args[1]) {
                case "create" -> {
                    NewTopic created = new NewTopic(topic, 3, Short.parseShort(args[3])).configs(Map.of("retention.ms", "3600000"));
                    admin.createTopics(List.of(created)).all().get();
                }
                case "overrides" -> {
                    ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
                    for (ConfigEntry entry : admin.describeConfigs(List.of(resource)).all().get().get(resource).entries()) {
                        if (!entry.isDefault()) System.out.println(entry.name() + "=" + entry.value());
                    }
                }
                case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
                default -> throw new IllegalArgumentException("unknown step " + args[1]);
            }
        }
    }

    /** Writes the numbers in a transaction, after one that it aborts. */
    static void produce(Properties config, String topic, int first, int last) throws Exception {
        config.put("transactional.id", topic);
        try (Producer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "aborted")).get();
            producer.abortTransaction();

            producer.beginTransaction();
            for (int n = first; n <= last; n++) producer.send(new ProducerRecord<>(topic, "" + n, "" + n));
            producer.commitTransaction();
        }
    }

    static void consume(Properties config, String topic, int count) {
        config.put("group.id", topic);
        config.put("auto.offset.reset", "earliest");
        config.put("isolation.level", "read_committed");
        try (Consumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (count > 0) {
                for (ConsumerRecord<String, String> record : consumer.poll(200)) {
                    System.out.println(record.value());
                    count--;
                }
            }
            consumer.commitSync();
        }
    }
}
