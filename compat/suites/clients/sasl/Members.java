import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces through an ACL for a group, until a re-authentication drops the group. */
public class Members {
  static volatile String token = System.getenv("MEMBER_TOKEN");

  record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs) implements OAuthBearerToken {}

  /** Understates the lifetime of the current token, so that the client soon asks for the next. */
  public static class Tokens implements AuthenticateCallbackHandler {
    public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) {}

    public void close() {}

    public void handle(Callback[] callbacks) {
      long now = System.currentTimeMillis();
      if (callbacks[0] instanceof OAuthBearerTokenCallback callback) {
        callback.token(new Token(token, Set.of(), now + 2000, "carol", now));
      }
    }
  }

  public static void main(String[] args) throws Exception {
    Properties p = new Properties();
    p.put("bootstrap.servers", System.getenv("MEMBERS"));
    p.put("security.protocol", "SASL_PLAINTEXT");
    p.put("sasl.mechanism", "OAUTHBEARER");
    p.put("sasl.jaas.config", "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;");
    p.put("sasl.login.callback.handler.class", Tokens.class);
    p.put("sasl.login.refresh.min.period.seconds", "0");
    p.put("sasl.login.refresh.buffer.seconds", "0");
    p.put("enable.idempotence", "false");
    try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
      String result = produce(producer);
      report("java: a group's ACL admits its member", result.equals("produced"), result);
      token = System.getenv("FORMER_MEMBER_TOKEN");
      for (long end = System.currentTimeMillis() + 60_000; result.equals("produced") && System.currentTimeMillis() < end; Thread.sleep(100)) {
        result = produce(producer);
      }
      boolean reauthenticated = producer.metrics().entrySet().stream()
          .anyMatch(m -> m.getKey().name().equals("successful-reauthentication-total") && (double) m.getValue().metricValue() > 0);
      report("java: a re-authentication drops the group", reauthenticated && result.contains("TopicAuthorizationException"), result);
    }
  }

  static String produce(KafkaProducer<String, String> producer) throws Exception {
    try {
      producer.send(new ProducerRecord<>("logins", "member")).get();
      return "produced";
    } catch (ExecutionException e) {
      return e.getCause().toString();
    }
  }

  static void report(String name, boolean ok, String text) {
    System.out.println(ok ? "ok " + name : "FAIL " + name + ": " + text);
  }
}
