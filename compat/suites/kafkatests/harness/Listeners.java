package harness;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.stream.Collectors;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.ServerSocketFactory;

/**
 * The listeners of one run of a node. The constructor chooses their ports and writes them to the settings. It replaces
 * a test's principal builder, which is a Java class, and adds a listener for the harness if it cannot use the test's.
 */
final class Listeners implements Closeable {
    static final String HARNESS_USER = "harness";
    private static final String HARNESS_LISTENER = "HARNESS";
    private static final String PRINCIPAL_BUILDER = "principal.builder.class";

    /** The harness, and the names that the tests' principal builders return. */
    private static final List<String> USERS = List.of(
        HARNESS_USER, "client", "broker", "server", "testGroup", "ANONYMOUS", "Unauthorized", "ThrottledPrincipal",
        "UnboundedPrincipal");

    private final Node node;
    private final Properties settings;
    private final Map<String, String> protocols = new LinkedHashMap<>();
    private final Map<String, Integer> ports = new HashMap<>();
    private final List<String> bound = new ArrayList<>();
    private final List<String> advertised = new ArrayList<>();
    private final List<Relay> relays = new ArrayList<>();
    private Client client;

    Listeners(Node node, Properties settings) throws Exception {
        this.node = node;
        this.settings = settings;
        node.config.effectiveListenerSecurityProtocolMap()
            .forEach((name, protocol) -> protocols.put(normalize(name.value()), protocol.name));

        for (String listener : settings.getProperty("listeners").split(",")) {
            String name = normalize(listener.substring(0, listener.indexOf(':')));
            int requested = Integer.parseInt(listener.substring(listener.lastIndexOf(':') + 1).trim());
            add(name, choosePort(name, requested));
        }
        if (node.isBroker() && client == null) {
            addHarnessListener();
        }

        writeSettings();
    }

    int port(String listener) {
        return ports.get(normalize(listener));
    }

    Client client() {
        return client;
    }

    @Override
    public void close() throws IOException {
        for (Relay relay : relays) {
            relay.close();
        }
    }

    private void add(String name, int port) throws Exception {
        ports.put(name, port);
        if (node.config.controllerListenerNames().stream().anyMatch(name::equalsIgnoreCase)) {
            bound.add(address(name, port));
            return;
        }

        advertised.add(remoteAddress(name).orElse(address(name, port)));
        String defaultBuilder = settings.getProperty(PRINCIPAL_BUILDER);
        String builder = settings.getProperty(prefix(name) + PRINCIPAL_BUILDER, defaultBuilder);
        if (builder != null) {
            bound.add(address(name, replacePrincipalBuilder(name, port, builder)));
            return;
        }

        bound.add(address(name, port));
        if (protocols.get(name).equals("PLAINTEXT") && anonymousMayDoEverything() && !peersUseTls()) {
            client = new Client(port, null);
        }
    }

    /** Returns the address that the test advertises for a listener, unless that is a local one. */
    private Optional<String> remoteAddress(String name) {
        return Arrays.stream(settings.getProperty("advertised.listeners", "").split(","))
            .filter(address -> normalize(address).startsWith(name + "://") && !address.contains("://localhost:"))
            .findFirst();
    }

    private int choosePort(String name, int requested) throws Exception {
        ServerSocketFactory sockets = node.shared.socketFactory();
        if (sockets == ServerSocketFactory.INSTANCE) {
            return requested != 0 ? requested : node.cluster.port(node.id, name);
        }

        // The test kit holds a socket for the listener.
        int port;
        try (var reserved = sockets.openServerSocket(name, new InetSocketAddress("localhost", requested), -1, -1)) {
            port = reserved.socket().getLocalPort();
        }

        // Another node's process inherits the socket for a moment while it starts.
        for (int i = 0; i < 200 && Connection.accepts(port); i++) {
            Thread.sleep(25);
        }
        return port;
    }

    /** Returns the port that the broker must bind. */
    private int replacePrincipalBuilder(String name, int port, String builder) throws Exception {
        CurrentTest.note("a login in place of a principal builder");

        if (protocols.get(name).equals("SSL")) {
            String clients = builder.contains("SslAdmin") ? "RULE:^.*CN=client$/client/,RULE:^.*$/ANONYMOUS/," : "";
            String servers = "RULE:^O=A server.*$/server/,RULE:^.*CN=super-user$/server/,";
            settings.put("ssl.principal.mapping.rules", servers + clients + "DEFAULT");
            return port;
        }
        if (!protocols.get(name).equals("PLAINTEXT")) {
            throw CurrentTest.needs("a principal builder");
        }

        KafkaPrincipalBuilder principals = Utils.newInstance(builder, KafkaPrincipalBuilder.class);
        var context = new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name);
        int target = node.cluster.port(node.id, "target of " + name);
        relays.add(new Relay(port, target, () -> principals.build(context).getName()));
        requireLogin(name);
        return target;
    }

    private void addHarnessListener() {
        int port = node.cluster.port(node.id, HARNESS_LISTENER);
        bound.add(address(HARNESS_LISTENER, port));
        advertised.add(address(HARNESS_LISTENER, port));
        requireLogin(HARNESS_LISTENER);
        client = new Client(port, HARNESS_USER);
    }

    private void requireLogin(String name) {
        String passwords = USERS.stream()
            .map(user -> " user_" + user + "=\"" + Connection.PASSWORD + "\"")
            .collect(Collectors.joining());

        protocols.put(name, "SASL_PLAINTEXT");
        settings.put(prefix(name) + "sasl.enabled.mechanisms", "PLAIN");
        settings.put(prefix(name) + "plain.connections.max.reauth.ms", "0");
        settings.put(prefix(name) + "plain.sasl.jaas.config",
            PlainLoginModule.class.getName() + " required" + passwords + ";");
    }

    private void writeSettings() {
        settings.keySet().removeIf(key -> key.toString().endsWith(PRINCIPAL_BUILDER));
        settings.put("listeners", String.join(",", bound));
        settings.put("listener.security.protocol.map", protocols.entrySet().stream()
            .map(entry -> entry.getKey() + ":" + entry.getValue())
            .collect(Collectors.joining(",")));

        settings.remove("advertised.listeners");
        if (node.isBroker()) {
            settings.put("advertised.listeners", String.join(",", advertised));
        }

        // The default, the client port plus one, may be taken.
        if (!node.isController()) {
            settings.put("sluice.peer.listener", "localhost:" + node.cluster.port(node.id, "peers"));
        }

        // Sluice would need a keystore on the controllers too, and the tests give them none.
        if (peersUseTls()) {
            settings.remove("security.inter.broker.protocol");
            settings.put("inter.broker.listener.name", HARNESS_LISTENER);
            settings.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
        }
    }

    /** Requests for delegation tokens need a login. */
    private boolean anonymousMayDoEverything() {
        boolean isAuthorized = !node.hasAuthorizer() || settings.getProperty("super.users").contains("ANONYMOUS");
        return isAuthorized && !settings.containsKey("delegation.token.secret.key");
    }

    private boolean peersUseTls() {
        return node.isBroker() && node.config.interBrokerSecurityProtocol().name.contains("SSL");
    }

    private static String address(String name, int port) {
        return name + "://localhost:" + port;
    }

    private static String prefix(String name) {
        return "listener.name." + name.toLowerCase(Locale.ROOT) + ".";
    }

    private static String normalize(String name) {
        return name.trim().toUpperCase(Locale.ROOT);
    }
}
