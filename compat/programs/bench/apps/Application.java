import java.io.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** The benchmark's application on the Java client, at its defaults. See the script start. */
public class Application {
  static final PrintStream OUT = new PrintStream(new BufferedOutputStream(new FileOutputStream(FileDescriptor.out), 1 << 16));
  static volatile long started;

  static void consume(Map<String, Object> common, String topic, AtomicIntegerArray owned, int member) {
    var config = new HashMap<>(common);
    config.put("group.id", topic);
    config.put("auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(topic));

    while (true) {
      for (var record : consumer.poll(Duration.ofMillis(500))) {
        long micros = (System.nanoTime() - started) / 1000;
        OUT.println("arrived " + micros + " " + ByteBuffer.wrap(record.value()).getLong());
      }
      if (started == 0) owned.set(member, consumer.assignment().size());
    }
  }

  static void produce(List<Producer<String, byte[]>> producers, String topic, int size, long rate, long records) {
    var noise = new byte[size];
    new Random().nextBytes(noise);

    for (long n = 0; n < records; n++) {
      long due = started + n * 1_000_000_000 / rate;
      while (due - System.nanoTime() > 0) LockSupport.parkNanos(due - System.nanoTime());

      byte[] value = ByteBuffer.wrap(noise.clone()).putLong(n).array();
      var record = new ProducerRecord<>(topic, Long.toString(n), value);
      producers.get((int) (n % producers.size())).send(record, (metadata, error) -> {
        if (error != null) System.err.println(error);
      });
    }
  }

  static boolean settled(AtomicIntegerArray owned, int partitions) {
    var counts = IntStream.range(0, owned.length()).map(owned::get).summaryStatistics();
    return counts.getSum() == partitions && counts.getMin() > 0;
  }

  public static void main(String[] args) throws InterruptedException {
    String login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";";
    Map<String, Object> config = Map.of(
        "bootstrap.servers", args[0],
        "security.protocol", "SASL_SSL",
        "ssl.truststore.type", "PEM",
        "ssl.truststore.location", args[1],
        "sasl.mechanism", "SCRAM-SHA-256",
        "sasl.jaas.config", login.formatted(args[2], args[3]));
    String topic = args[4];
    int partitions = Integer.parseInt(args[5]);
    int producerCount = Integer.parseInt(args[6]);
    int members = Integer.parseInt(args[7]);
    int size = Integer.parseInt(args[8]);
    long rate = Long.parseLong(args[9]);
    long records = Long.parseLong(args[10]);

    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });

    var producers = new ArrayList<Producer<String, byte[]>>();
    for (int i = 0; i < producerCount; i++) {
      var producer = new KafkaProducer<>(config, new StringSerializer(), new ByteArraySerializer());
      producer.partitionsFor(topic);
      producers.add(producer);
    }

    var owned = new AtomicIntegerArray(members);
    IntStream.range(0, members).forEach(member -> new Thread(() -> consume(config, topic, owned, member)).start());
    while (!settled(owned, partitions)) Thread.sleep(10);

    started = System.nanoTime();
    OUT.println("start");
    new Thread(() -> produce(producers, topic, size, rate, records)).start();
    while (true) {
      OUT.flush();
      Thread.sleep(100);
    }
  }
}
