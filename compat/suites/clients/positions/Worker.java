import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.connect.cli.ConnectStandalone;
import org.apache.kafka.connect.runtime.Herder;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorInfo;
import org.apache.kafka.connect.util.FutureCallback;

/** A standalone worker of Kafka Connect, whose connectors are readers. */
final class Worker {
  private static final String BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter";

  private final String brokers;
  private final Herder herder;

  Worker(String brokers, String directory) {
    this.brokers = brokers;
    var settings = Map.of("bootstrap.servers", brokers, "listeners", "http://127.0.0.1:0", "plugin.discovery", "service_load",
        "key.converter", BYTES, "value.converter", BYTES, "offset.storage.file.filename", directory + "/offsets",
        "offset.flush.interval.ms", "1000", "task.shutdown.graceful.timeout.ms", "60000");
    herder = new ConnectStandalone().startConnect(new HashMap<>(settings)).herder();
  }

  void sink(Readers.Reader r) throws Exception {
    var settings = new HashMap<>(Map.of("connector.class", "Sink", r.hasPattern() ? "topics.regex" : "topics", r.topics()));
    r.consumerSettings().forEach((key, value) -> settings.put("consumer.override." + key, value));
    create(r.id(), settings);
    r.stop().await();
    delete(r.id());
  }

  /** Copies the reader's topics and its group's offsets from its brokers to the worker's. */
  void mirror(Readers.Reader r) throws Exception {
    var settings = new HashMap<>(Map.of("source.cluster.alias", "source", "source.cluster.bootstrap.servers", r.brokers(),
        "target.cluster.alias", "target", "target.cluster.bootstrap.servers", brokers, "topics", r.topics(), "groups", r.group(),
        "replication.policy.class", "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
        "offset-syncs.topic.replication.factor", "1", "offset.lag.max", "0", "sync.topic.acls.enabled", "false"));
    settings.putAll(Map.of("sync.group.offsets.enabled", "true", "sync.group.offsets.interval.seconds", "1",
        "emit.checkpoints.interval.seconds", "1", "refresh.groups.interval.seconds", "1"));

    settings.put("connector.class", "MirrorSourceConnector");
    create(r.id() + "-records", settings);
    settings.put("connector.class", "MirrorCheckpointConnector");
    create(r.id() + "-offsets", settings);

    r.stop().await();
    delete(r.id() + "-offsets");
    delete(r.id() + "-records");
  }

  private void create(String name, Map<String, String> settings) throws Exception {
    var named = new HashMap<>(settings);
    named.put("name", name);
    var done = new FutureCallback<Herder.Created<ConnectorInfo>>();
    herder.putConnectorConfig(name, named, false, done);
    done.get();
  }

  private void delete(String name) throws Exception {
    var done = new FutureCallback<Herder.Created<ConnectorInfo>>();
    herder.deleteConnectorConfig(name, done);
    done.get();
  }
}
