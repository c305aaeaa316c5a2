import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * A transactional producer and a Streams application in one JVM. The input line "start NAME FILE" starts one with these
 * properties, and "stop NAME" stops it. The output lines are "done NAME", "stopped NAME" and "failed NAME WHY".
 */
public class Applications {
  public static void main(String[] args) throws Exception {
    Map<String, AutoCloseable> running = new HashMap<>();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      String name = words[1];
      if (words[0].equals("stop")) {
        running.remove(name).close();
        System.out.println("stopped " + name);
        continue;
      }

      Properties p = new Properties();
      try (FileReader file = new FileReader(words[2])) {
        p.load(file);
      }
      running.put(name, name.equals("payments") ? payments(p, args[0]) : totals(p));
    }
    Runtime.getRuntime().halt(0);
  }

  static AutoCloseable payments(Properties p, String value) {
    p.put("transactional.id", "payments");
    AtomicBoolean stop = new AtomicBoolean();
    Thread thread = new Thread(() -> {
      try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
        producer.initTransactions();
        for (int n = 0; !stop.get(); n++) {
          producer.beginTransaction();
          producer.send(new ProducerRecord<>("payments", "k" + n % 10, value));
          producer.commitTransaction();
          System.out.println("done payments");
          Thread.sleep(200);
        }
      } catch (Exception e) {
        fail("payments", e);
      }
    });
    thread.start();
    return () -> {
      stop.set(true);
      thread.join();
    };
  }

  static AutoCloseable totals(Properties p) throws Exception {
    // A team's application has its prefix.
    String input = (String) p.getOrDefault("input", "payments"), output = (String) p.getOrDefault("output", "totals");
    p.putIfAbsent("application.id", "totals");
    p.put("processing.guarantee", "exactly_once_v2");
    p.put("default.key.serde", Serdes.StringSerde.class);
    p.put("default.value.serde", Serdes.StringSerde.class);
    // A new directory gives a new transactional id, as in a new container.
    p.put("state.dir", Files.createTempDirectory(Path.of("."), "state").toString());
    // This is an administrative request, by default every 30 s. Each phase of the test must see it.
    p.put("repartition.purge.interval.ms", "500");

    StreamsBuilder b = new StreamsBuilder();
    b.<String, String>stream(input)
        .groupBy((key, value) -> key) // adds a repartition topic
        .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
        .toStream()
        .mapValues(n -> n.toString())
        .peek((key, value) -> System.out.println("done " + output))
        .to(output);
    KafkaStreams streams = new KafkaStreams(b.build(), p);
    streams.setUncaughtExceptionHandler(e -> {
      fail("totals", e);
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
    return () -> streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
  }

  static void fail(String name, Throwable e) {
    e.printStackTrace();
    System.out.println("failed " + name + " " + e + ", caused by " + e.getCause());
  }
}
