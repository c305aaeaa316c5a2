import java.util.ArrayList;
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java producer of this suite, whose script describes the protocol. The argument is the broker. */
public class Producers {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0]);
        var producers = new HashMap<String, KafkaProducer<String, String>>();

        for (var in = new Scanner(System.in); in.hasNextLine(); ) {
            String[] words = in.nextLine().split(" ");
            var producer = producers.computeIfAbsent(
                words[0], topic -> new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()));

            var results = new ArrayList<Future<RecordMetadata>>();
            for (int i = 1; i < words.length; i++) {
                results.add(producer.send(new ProducerRecord<>(words[0], words[i].equals("LARGE") ? "x".repeat(5000) : words[i])));
                Thread.sleep(300);
            }

            var outcomes = new ArrayList<String>();
            for (var result : results) {
                try {
                    result.get();
                    outcomes.add("ok");
                } catch (ExecutionException e) {
                    System.err.println(words[0] + " " + e);
                    outcomes.add("failed");
                }
            }
            System.out.println(String.join(" ", outcomes));
        }
    }
}
