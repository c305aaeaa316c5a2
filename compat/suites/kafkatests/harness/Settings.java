package harness;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.types.Password;

/** Turns the settings that a test gives to Kafka's server into those of a Sluice node. Listeners adds the rest. */
final class Settings {
    private static final String STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

    /** Subclasses of the standard authorizer that only observe it. */
    private static final String OBSERVING_AUTHORIZERS =
        ".*(CredentialsTest.Test\\w*Authorizer|TestableStandardAuthorizer)";

    private Settings() {}

    static Properties of(Node node) throws IOException {
        var settings = new Properties();
        node.config.originals().forEach((key, value) -> {
            if (value != null) {
                settings.put(key, text(value));
            }
        });

        if (node.config.logDirs().size() > 1) {
            CurrentTest.note("one data directory in place of several");
        }
        settings.remove("log.dir");
        settings.remove("metadata.log.dir");
        settings.put("log.dirs", node.directory().toString());

        settings.put("sluice.cluster.id", node.cluster.id);
        settings.put("sluice.http.listeners", "");
        // Tests expect replicas to stay where they put them.
        settings.put("sluice.balancer.enable", "false");

        // Tests expect Kafka's one replica, also on three brokers.
        if (node.cluster.controllers().contains(node)) {
            settings.putIfAbsent("default.replication.factor", "1");
        }

        // Sluice expires producers when it applies retention.
        String expiryInterval = settings.getProperty("producer.id.expiration.check.interval.ms");
        if (expiryInterval != null) {
            settings.put("log.retention.check.interval.ms", expiryInterval);
        }

        addSecurity(node, settings);
        return settings;
    }

    /** Needs the port of the controller, so it follows the listeners. */
    static void addQuorum(Node node, Properties settings) {
        List<Node> controllers = node.cluster.controllers();

        // Some tests let the only controller choose its port.
        if (settings.getProperty("controller.quorum.voters", "").endsWith(":0")) {
            Node voter = controllers.get(0);
            settings.put("controller.quorum.voters", voter.id + "@localhost:" + voter.controllerPort());
        }

        // Without seeds, a combined node that is the only voter would run as a single node.
        if (node.isBroker() && controllers.equals(List.of(node)) && node.cluster.size() > 1) {
            settings.put("sluice.seeds", "localhost:" + node.controllerPort());
        }
    }

    static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> list) {
            return list.stream().map(Settings::text).collect(Collectors.joining(","));
        }
        return value.toString();
    }

    private static void addSecurity(Node node, Properties settings) throws IOException {
        Path secret = Files.createTempFile("peer", ".secret");
        Files.writeString(secret, "the peer secret of the test cluster " + node.cluster.id);
        settings.put("sluice.peer.secret.file", secret.toString());
        // Tests change the ACLs of the brokers' own principals, which Sluice's peers do not use.
        settings.put("sluice.authorizer.check.nodes", "false");

        if (!node.cluster.scramCredentials.isEmpty()) {
            settings.put("sluice.bootstrap.scram", String.join(",", node.cluster.scramCredentials));
        }

        String jaas = System.getProperty("java.security.auth.login.config");
        if (jaas != null && settings.getProperty("listener.security.protocol.map", "").contains("SASL")) {
            settings.put("sluice.sasl.jaas.file", jaas);
        }
        String krb5 = System.getProperty("java.security.krb5.conf");
        if (krb5 != null) {
            settings.put("sluice.kerberos.config.file", krb5);
        }

        if (settings.getProperty("authorizer.class.name", "").matches(OBSERVING_AUTHORIZERS)) {
            settings.put("authorizer.class.name", STANDARD_AUTHORIZER);
            settings.putIfAbsent("super.users", "User:ANONYMOUS");
        }
        // As in Kafka, a node without an authorizer ignores stored ACLs.
        settings.putIfAbsent("authorizer.class.name", "");
        if (node.hasAuthorizer()) {
            settings.merge("super.users", "User:" + Listeners.HARNESS_USER, (old, added) -> old + ";" + added);
        }
    }
}
