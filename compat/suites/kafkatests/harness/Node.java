package harness;

import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Properties;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;

/** The Sluice process that stands for a BrokerServer, a ControllerServer or a combined pair of them. */
final class Node {
    private static final Duration START_LIMIT = Duration.ofSeconds(60);

    final Cluster cluster;
    final SharedServer shared;
    final KafkaConfig config;
    final int id;

    private volatile boolean isBroker;
    private volatile ControllerServer controller;
    private volatile Listeners listeners;
    private volatile BrokerProcess process;
    private volatile boolean isRunning;

    Node(Cluster cluster, SharedServer shared) {
        this.cluster = cluster;
        this.shared = shared;
        config = shared.brokerConfig();
        id = config.nodeId();
    }

    void addRole(Object server) {
        if (server instanceof ControllerServer added) {
            controller = added;
        } else {
            isBroker = true;
        }
    }

    boolean isBroker() {
        return isBroker;
    }

    boolean isController() {
        return controller != null;
    }

    boolean isRunning() {
        return isRunning;
    }

    boolean wasStarted() {
        return process != null;
    }

    boolean hasAuthorizer() {
        return !Settings.text(config.originals().getOrDefault("authorizer.class.name", "")).isEmpty();
    }

    BootstrapMetadata bootstrapMetadata() {
        return controller.bootstrapMetadata();
    }

    Path directory() {
        return Path.of(isBroker ? config.logDirs().get(0) : config.metadataLogDir()).toAbsolutePath();
    }

    int port(String listener) {
        return listeners.port(listener);
    }

    int controllerPort() {
        return port(config.controllerListenerNames().get(0));
    }

    /** Returns a client of this broker. */
    Client client() {
        return listeners.client();
    }

    /** Returns a client of this node if it is a running broker, or else of another. */
    Client anyClient() {
        if (isBroker && isRunning) {
            return client();
        }
        return cluster.runningBrokers().stream()
            .findFirst()
            .orElseThrow(() -> CurrentTest.needs("the state of a cluster without a running broker"))
            .client();
    }

    /** Both roles of a combined node call this, and the second finds it running. */
    synchronized void start() throws Exception {
        if (isRunning) {
            return;
        }

        Properties settings = Settings.of(this);
        listeners = new Listeners(this, settings);
        Settings.addQuorum(this, settings);
        process = new BrokerProcess(id, directory(), settings);
        CurrentTest.get().brokerStarted();
        awaitStart();
        isRunning = true;

        if (isController()) {
            controller.socketServerFirstBoundPortFuture().complete(controllerPort());
        }
        if (isBroker) {
            cluster.setFeatureLevels(client());
            awaitOtherBrokers();
        }
    }

    void stop() throws Exception {
        end(true);
    }

    void kill() throws Exception {
        end(false);
    }

    private void end(boolean gracefully) throws Exception {
        isRunning = false;
        if (process != null) {
            process.stop(gracefully);
            listeners.close();
        }
    }

    private void awaitStart() throws Exception {
        Instant deadline = Instant.now().plus(START_LIMIT);
        while (!responds()) {
            if (!process.isAlive() || Instant.now().isAfter(deadline)) {
                kill();
                throw new IllegalStateException("node " + id + " did not start: " + process.lastLine());
            }
            Thread.sleep(25);
        }
        process.reportCrash();
    }

    private boolean responds() {
        return isBroker ? isKnownTo(this) : Connection.accepts(controllerPort());
    }

    /** Tests expect every broker to list one that has started. This gives up on a broker that cannot. */
    private void awaitOtherBrokers() throws InterruptedException {
        Instant deadline = Instant.now().plusSeconds(5);
        while (!cluster.runningBrokers().stream().allMatch(this::isKnownTo) && Instant.now().isBefore(deadline)) {
            Thread.sleep(25);
        }
    }

    private boolean isKnownTo(Node broker) {
        try {
            return broker.client().liveBrokers().contains(id);
        } catch (UncheckedIOException notListening) {
            return false;
        }
    }
}
