import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.InvalidOffsetException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

/** The readers of the JVM. doc.go describes the input and output. Arguments: the brokers of Connect, a directory. */
public final class Readers {
  private Readers() {}

  record Reader(String id, String client, String protocol, String brokers, String group, String topics, String policy,
      String mode, CountDownLatch stop) {
    boolean hasPattern() {
      return topics.startsWith("^");
    }

    Map<String, String> consumerSettings() {
      return Map.of("bootstrap.servers", brokers, "group.id", group, "group.protocol", protocol, "auto.offset.reset", policy,
          "allow.auto.create.topics", "false", "metadata.max.age.ms", "3000");
    }
  }

  static void report(String id, String kind, Object text) {
    IO.println(id + " " + kind + " " + text);
  }

  public static void main(String[] args) {
    var worker = new Worker(args[0], args[1]);
    var stops = new HashMap<String, CountDownLatch>();
    for (String line; (line = IO.readln()) != null; ) {
      String[] w = line.split(" ");
      if (w[0].equals("stop")) {
        stops.remove(w[1]).countDown();
        continue;
      }

      var reader = new Reader(w[1], w[2], w[3], w[4], w[5], w[6], w[7], w[8], new CountDownLatch(1));
      stops.put(reader.id, reader.stop);
      Thread.ofPlatform().start(() -> run(reader, worker, args[1]));
    }
    Runtime.getRuntime().halt(0);
  }

  private static void run(Reader r, Worker worker, String directory) {
    try {
      switch (r.client) {
        case "java" -> consume(r);
        case "streams" -> stream(r, directory);
        case "connect" -> worker.sink(r);
        case "mirrormaker" -> worker.mirror(r);
        default -> throw new IllegalArgumentException(r.client);
      }
    } catch (InvalidOffsetException e) {
      report(r.id, "error", e);
    } catch (Exception e) {
      e.printStackTrace();
      report(r.id, "error", e);
    }
    report(r.id, "stopped", "");
  }

  private static void consume(Reader r) throws InterruptedException {
    var settings = new HashMap<String, Object>(r.consumerSettings());
    settings.put("enable.auto.commit", false);
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      if (r.mode.equals("monitor")) {
        var offsets = consumer.committed(Set.of(new TopicPartition(r.topics, 0), new TopicPartition(r.topics, 1)));
        offsets.values().forEach(committed -> report(r.id, "record", committed == null ? -1 : committed.offset()));
        r.stop.await();
      } else if (!r.hasPattern()) {
        consumer.subscribe(List.of(r.topics.split(",")));
      } else if (r.protocol.equals("consumer")) {
        consumer.subscribe(new SubscriptionPattern(r.topics));
      } else {
        consumer.subscribe(Pattern.compile(r.topics));
      }

      while (r.stop.getCount() > 0) {
        ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(500));
        try {
          if (r.mode.equals("commit") && !records.isEmpty()) {
            consumer.commitSync(records.nextOffsets());
          }
        } catch (KafkaException e) {
          report(r.id, "error", e);
        }
        records.forEach(record -> report(r.id, "record", record.value()));
      }
    }
  }

  private static void stream(Reader r, String directory) throws InterruptedException {
    var settings = new Properties();
    settings.putAll(r.consumerSettings());
    settings.put("application.id", settings.remove("group.id"));
    settings.put("state.dir", directory + "/" + r.id);
    settings.put("commit.interval.ms", 500);
    settings.put("poll.ms", 500);

    var builder = new StreamsBuilder();
    var strings = Consumed.with(Serdes.String(), Serdes.String());
    var input = r.hasPattern() ? builder.stream(Pattern.compile(r.topics), strings) : builder.stream(r.topics, strings);
    input.foreach((_, value) -> report(r.id, "record", value));

    var streams = new KafkaStreams(builder.build(), settings);
    streams.start();
    r.stop.await();
    streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
  }
}
