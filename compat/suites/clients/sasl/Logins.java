import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.internals.Exit;

/** Logs in with Kafka's client, and runs kafka-configs and kafka-delegation-tokens in this JVM. */
public class Logins {
  static final String SECURITY = "org.apache.kafka.common.security.";
  static final String REJECTED = "SaslAuthenticationException";
  static final PrintStream OUT = System.out;

  public static void main(String[] args) throws Exception {
    for (String line : System.getenv("LOGINS").split("\n")) {
      String[] login = line.split(" ");
      expect("java " + login[0], "^produced", produce(properties(login[0], "alice", login[1], "")));
      expect("java " + login[0] + " with a wrong secret", REJECTED, produce(properties(login[0], "alice", login[2], "")));
    }
    try (var file = Files.newBufferedWriter(Path.of("admin.properties"))) {
      properties("SCRAM-SHA-512", "alice", "secret", "").store(file, null);
    }
    Exit.setExitProcedure((status, message) -> {});
    users();
    tokens();
  }

  static void users() throws Exception {
    String user = "--entity-type users --entity-name bob ";
    Properties bob = properties("SCRAM-SHA-256", "bob", "pw", "");
    expect("configs: add SCRAM", "Completed updating",
        tool("ConfigCommand", user + "--alter --add-config SCRAM-SHA-256=[iterations=8192,password=pw]"));
    expect("configs: describe SCRAM", "iterations=8192", tool("ConfigCommand", user + "--describe"));
    expect("configs: the user logs in", "^produced", produce(bob));
    expect("configs: delete SCRAM", "Completed updating", tool("ConfigCommand", user + "--alter --delete-config SCRAM-SHA-256"));
    expect("configs: the deleted user is rejected", REJECTED, produce(bob));
  }

  static void tokens() throws Exception {
    String command = "DelegationTokenCommand";
    Matcher token = expect("delegation-tokens: create", "(\\S{22}) +(\\S{88}) +User:bob +User:alice",
        tool(command, "--create --max-life-time-period -1 --owner-principal User:bob --renewer-principal User:alice"));
    String id = token.group(1), hmac = token.group(2);
    Properties login = properties("SCRAM-SHA-256", id, hmac, "tokenauth=true");
    expect("delegation-tokens: log in", "^produced", produce(login));
    expect("delegation-tokens: describe", Pattern.quote(hmac), tool(command, "--describe --owner-principal User:bob"));
    expect("delegation-tokens: renew", "Completed renew", tool(command, "--renew --renew-time-period -1 --hmac " + hmac));
    expect("delegation-tokens: expire", "Completed expire", tool(command, "--expire --expiry-time-period -1 --hmac " + hmac));
    expect("delegation-tokens: the expired token is rejected", REJECTED, produce(login));
  }

  static Properties properties(String mechanism, String user, String secret, String options) throws Exception {
    Properties p = new Properties();
    p.put("bootstrap.servers", System.getenv("BROKER"));
    p.put("security.protocol", "SASL_SSL");
    p.put("ssl.truststore.type", "PEM");
    p.put("ssl.truststore.location", System.getenv("BROKER_CA"));
    p.put("sasl.mechanism", mechanism);
    if (mechanism.equals("OAUTHBEARER")) {
      String url = "file:" + Files.writeString(Path.of("java.jwt"), secret).toAbsolutePath();
      System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
      p.put("sasl.oauthbearer.token.endpoint.url", url);
      p.put("sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
      p.put("sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required;");
    } else {
      String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
      p.put("sasl.jaas.config", SECURITY + module + " required username=\"%s\" password=\"%s\" %s;".formatted(user, secret, options));
    }
    return p;
  }

  static String produce(Properties properties) throws Exception {
    try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
      return "produced " + producer.send(new ProducerRecord<>("logins", "java")).get();
    } catch (ExecutionException e) {
      return e.getCause().toString();
    }
  }

  static String tool(String name, String arguments) throws Exception {
    var output = new ByteArrayOutputStream();
    System.setOut(new PrintStream(output));
    String line = "--bootstrap-server " + System.getenv("BROKER") + " --command-config admin.properties " + arguments;
    Class.forName("org.apache.kafka.tools." + name).getMethod("main", String[].class).invoke(null, (Object) line.split(" "));
    return output.toString();
  }

  static Matcher expect(String name, String pattern, String text) {
    Matcher matcher = Pattern.compile(pattern).matcher(text);
    OUT.println(matcher.find() ? "ok " + name : "FAIL " + name + ": " + text.replace('\n', ' '));
    return matcher;
  }
}
