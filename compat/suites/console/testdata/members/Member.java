import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

/** Reads topic t until it is killed. Arguments: servers, group, consumer or streams, group protocol, state directory. */
public class Member {
    public static void main(String[] args) {
        Properties p = new Properties();
        p.put("bootstrap.servers", args[0]);
        p.put("client.id", "java-app");
        p.put("group.protocol", args[3]);
        p.put("auto.offset.reset", "earliest");
        if (args[3].equals("classic")) {
            p.put("session.timeout.ms", "1800000");
        }

        if (args[2].equals("streams")) {
            p.put("application.id", args[1]);
            p.put("state.dir", args[4]);
            p.put("commit.interval.ms", "200");
            StreamsBuilder topology = new StreamsBuilder();
            topology.stream("t", Consumed.with(Serdes.String(), Serdes.String())).foreach((key, value) -> {});
            new KafkaStreams(topology.build(), p).start();
            return;
        }

        p.put("group.id", args[1]);
        p.put("auto.commit.interval.ms", "200");
        var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("t"));
        while (true) {
            consumer.poll(Duration.ofMillis(200));
        }
    }
}
