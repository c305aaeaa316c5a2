import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;

/** A connector that reports its records under its name. */
public final class Sink extends SinkConnector {
  private Map<String, String> settings;

  @Override public String version() { return "1"; }
  @Override public ConfigDef config() { return new ConfigDef(); }
  @Override public Class<Task> taskClass() { return Task.class; }
  @Override public void start(Map<String, String> settings) { this.settings = settings; }
  @Override public List<Map<String, String>> taskConfigs(int limit) { return List.of(settings); }
  @Override public void stop() {}

  public static final class Task extends SinkTask {
    private String name;

    @Override public String version() { return "1"; }
    @Override public void start(Map<String, String> settings) { name = settings.get("name"); }
    @Override public void stop() {}

    @Override
    public void put(Collection<SinkRecord> records) {
      records.forEach(record -> Readers.report(name, "record", new String((byte[]) record.value())));
    }
  }
}
