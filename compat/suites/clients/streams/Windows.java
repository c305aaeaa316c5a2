package compat;

import java.time.Duration;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * Counts the values of "visits" in windows of an hour, and writes each count to "hourly", up to the value "end".
 * Arguments: brokers, state directory.
 */
public final class Windows {
  private Windows() {}

  public static void main(String[] args) throws Exception {
    Properties p = new Properties();
    p.putAll(Map.of("application.id", "windows", "bootstrap.servers", args[0], "state.dir", args[1], "group.protocol", "streams",
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
        "statestore.cache.max.bytes", 0, "commit.interval.ms", 100, "repartition.purge.interval.ms", 100));

    CountDownLatch end = new CountDownLatch(1);
    StreamsBuilder b = new StreamsBuilder();
    b.<String, String>stream("visits")
        .groupBy((key, page) -> page, Grouped.as("pages"))
        .windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofHours(1)))
        .count(Materialized.as("counts"))
        .toStream()
        .map((window, count) -> KeyValue.pair(window.key(), count.toString()))
        .peek((page, count) -> {
          if (page.equals("end")) {
            end.countDown();
          }
        })
        .to("hourly");

    KafkaStreams streams = new KafkaStreams(b.build(), p);
    streams.start();
    boolean done = end.await(90, TimeUnit.SECONDS);
    Thread.sleep(1000); // for a commit, and the purge of the repartition topic that follows it
    streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP).withTimeout(Duration.ofSeconds(60)));
    System.exit(done ? 0 : 1);
  }
}
