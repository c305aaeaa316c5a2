package compat;

import java.time.Duration;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Repartitioned;

/**
 * Runs an application with joins under the classic protocol, and then twice as a static member of a streams group.
 * The coordinator has to derive the same internal topics and tasks as the classic client. Arguments: brokers, state
 * directory.
 */
public final class Migration {
  private Migration() {}

  public static void main(String[] args) throws Exception {
    Properties p = new Properties();
    p.putAll(Map.of("application.id", "joins", "bootstrap.servers", args[0], "state.dir", args[1], "topology.optimization", "all",
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
        "default.dsl.store", "in_memory", "application.server", "joins:1", "group.protocol", "classic"));
    String classic = run(p, CloseOptions.GroupMembershipOperation.LEAVE_GROUP);
    p.putAll(Map.of("group.protocol", "streams", "group.instance.id", "static"));
    for (int i = 0; i < 2; i++) {
      String streams = run(p, CloseOptions.GroupMembershipOperation.REMAIN_IN_GROUP);
      if (!classic.equals(streams)) {
        throw new AssertionError("classic: " + classic + ", streams: " + streams);
      }
    }
  }

  private static Topology topology(Properties p) {
    StreamsBuilder b = new StreamsBuilder();
    KTable<String, String> customers = b.table("customers");
    KStream<String, String> orders = b.<String, String>table("orders").join(customers, (String order) -> order, String::concat).toStream();
    orders.selectKey((key, value) -> value).join(customers, (String order, String customer) -> order)
        .repartition(Repartitioned.numberOfPartitions(1))
        .join(orders.selectKey((key, value) -> value), (String x, String y) -> x, JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofMinutes(1)));
    return b.build(p);
  }

  /** Returns the partitions that the metadata for interactive queries lists once the application runs. */
  private static String run(Properties p, CloseOptions.GroupMembershipOperation onClose) throws InterruptedException {
    KafkaStreams streams = new KafkaStreams(topology(p), p);
    try {
      streams.start();
      for (int i = 0; i < 900; i++, Thread.sleep(100)) {
        var partitions = streams.metadataForAllStreamsClients().stream().flatMap(m -> m.topicPartitions().stream()).map(String::valueOf).sorted().toList();
        if (streams.state() == KafkaStreams.State.RUNNING && !partitions.isEmpty()) {
          return partitions.toString();
        }
      }
      throw new AssertionError("no tasks with group.protocol=" + p.get("group.protocol"));
    } finally {
      streams.close(CloseOptions.groupMembershipOperation(onClose));
    }
  }
}
