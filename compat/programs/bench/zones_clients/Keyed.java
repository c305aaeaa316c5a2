import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java producer of ./run, which describes its arguments and output. */
public class Keyed {
    public static void main(String[] args) throws InterruptedException {
        String topic = args[0];
        byte[] value = new byte[Integer.parseInt(args[1])];
        long perSecond = Long.parseLong(args[2]);
        long nanos = Long.parseLong(args[3]) * 1_000_000_000;
        new Random().nextBytes(value);

        var settings = new Properties();
        for (int i = 4; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            settings.put(pair[0], pair[1]);
        }

        var results = new StringBuffer();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(topic);
            long began = System.nanoTime();
            for (long sequence = 0; System.nanoTime() - began < nanos; sequence++) {
                long due = began + sequence * 1_000_000_000 / perSecond;
                while (System.nanoTime() < due) {
                    Thread.sleep(1);
                }

                String key = Long.toString(sequence);
                producer.send(new ProducerRecord<>(topic, key, value), (metadata, error) -> {
                    double millis = error == null ? (System.nanoTime() - due) / 1e6 : 0;
                    results.append("record " + key + " " + millis + "\n");
                });
            }
        }
        System.out.print(results);
    }
}
