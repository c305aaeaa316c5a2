package compat;

import java.time.Duration;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * Counts the records of "clicks" exactly once, up to the one with a given value, and prints the count or the error.
 * Version 2 has one more store. Arguments: brokers, state directory, version, last value.
 */
public final class Versions {
  private Versions() {}

  public static void main(String[] args) throws Exception {
    Properties p = new Properties();
    p.putAll(Map.of("application.id", "clicks", "bootstrap.servers", args[0], "state.dir", args[1], "group.protocol", "streams",
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
        "processing.guarantee", "exactly_once_v2", "statestore.cache.max.bytes", 0));

    CompletableFuture<String> result = new CompletableFuture<>();
    String[] current = new String[1];
    StreamsBuilder b = new StreamsBuilder();
    KGroupedStream<String, String> clicks = b.<String, String>stream("clicks").peek((key, value) -> current[0] = value).groupByKey();
    clicks.count(Materialized.as(Stores.inMemoryKeyValueStore("counts"))).toStream().foreach((key, count) -> {
      if (args[3].equals(current[0])) {
        result.complete("count " + count);
      }
    });
    if (args[2].equals("2")) {
      clicks.reduce((earlier, later) -> later, Materialized.as(Stores.inMemoryKeyValueStore("latest")));
    }

    KafkaStreams streams = new KafkaStreams(b.build(), p);
    streams.setUncaughtExceptionHandler(e -> {
      while (e.getCause() != null) {
        e = e.getCause();
      }
      result.complete("error " + e.getMessage());
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    streams.start();
    System.out.println("result: " + result.completeOnTimeout("none", 90, TimeUnit.SECONDS).get());
    streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP).withTimeout(Duration.ofSeconds(60)));
    System.exit(0);
  }
}
