import java.time.Duration;
import java.util.*;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** The benchmark's loads on the Java client. See ./start. */
public class Load {
  static final int VALUE_BYTES = 1000;
  static final int VALUES = 4096;
  static final int REPORT_MILLIS = 20;

  static void fail(Object reason) {
    System.err.println(reason);
    Runtime.getRuntime().halt(1);
  }

  static void produce(String brokers, String topic) {
    var values = new byte[VALUES][VALUE_BYTES];
    var random = new Random();
    for (byte[] value : values) random.nextBytes(value);

    Map<String, Object> config = Map.of("bootstrap.servers", brokers);
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new ByteArraySerializer())) {
      int sent = 0;
      for (var input = new Scanner(System.in); input.hasNextLong(); ) {
        long nanos = TimeUnit.MILLISECONDS.toNanos(input.nextLong());
        long rate = input.nextLong();

        long began = System.nanoTime();
        for (long n = 0; System.nanoTime() - began < nanos; n++, sent++) {
          if (rate > 0) LockSupport.parkNanos(began + TimeUnit.SECONDS.toNanos(n) / rate - System.nanoTime());
          producer.send(new ProducerRecord<>(topic, Integer.toString(sent), values[sent % VALUES]), (_, error) -> {
            if (error != null) fail(error);
          });
        }
        producer.flush();
        System.out.println("count " + sent);
      }
    }
  }

  static void consume(String brokers, String topic, String group) {
    var read = new AtomicLong();
    Executors.newSingleThreadScheduledExecutor(Thread.ofPlatform().daemon().factory())
        .scheduleWithFixedDelay(() -> System.out.println("count " + read), 0, REPORT_MILLIS, TimeUnit.MILLISECONDS);

    Map<String, Object> config = Map.of("bootstrap.servers", brokers, "group.id", group, "auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(topic));

    var next = new HashMap<Integer, Long>();
    while (true) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        long expected = next.merge(record.partition(), 1L, Long::sum) - 1;
        if (record.offset() != expected || record.value().length != VALUE_BYTES) fail("unexpected record: " + record);
        read.incrementAndGet();
      }
    }
  }

  public static void main(String[] args) {
    if (args.length > 2) {
      consume(args[0], args[1], args[2]);
    } else {
      produce(args[0], args[1]);
    }
  }
}
