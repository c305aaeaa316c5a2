package compat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** A source that counts from 1 to "count" and goes on where its committed offset says. */
public final class Numbers extends SourceConnector {
  private Map<String, String> config;

  @Override
  public String version() {
    return "1";
  }

  @Override
  public void start(Map<String, String> given) {
    config = given;
  }

  @Override
  public void stop() {}

  @Override
  public Class<? extends Task> taskClass() {
    return Counting.class;
  }

  @Override
  public List<Map<String, String>> taskConfigs(int most) {
    return List.of(config);
  }

  @Override
  public ConfigDef config() {
    return new ConfigDef();
  }

  @Override
  public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> given) {
    return ExactlyOnceSupport.SUPPORTED;
  }

  /** The one task. */
  public static final class Counting extends SourceTask {
    private static final Map<String, String> SOURCE = Map.of("source", "numbers");
    private String topic;
    private long last;
    private long end;

    @Override
    public String version() {
      return "1";
    }

    @Override
    public void start(Map<String, String> given) {
      topic = given.get("topic");
      end = Long.parseLong(given.get("count"));
      Map<String, Object> at = context.offsetStorageReader().offset(SOURCE);
      last = at == null ? 0 : (Long) at.get("last");
    }

    @Override
    public List<SourceRecord> poll() throws InterruptedException {
      Thread.sleep(50);
      List<SourceRecord> next = new ArrayList<>();
      while (last < end && next.size() < 10) {
        last++;
        next.add(new SourceRecord(SOURCE, Map.of("last", last), topic, Schema.STRING_SCHEMA, Long.toString(last)));
      }
      return next.isEmpty() ? null : next;
    }

    @Override
    public void stop() {}
  }
}
