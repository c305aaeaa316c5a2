package harness;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import kafka.server.SharedServer;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.common.MetadataVersion;

/** The nodes that have one cluster id. A test may restart a broker by creating another node with the same id. */
final class Cluster {
    /** Tests choose their own ports among the ephemeral ones, which begin after this range. */
    private static final int FIRST_PORT = 12_000;
    private static final int PORT_COUNT = 20_000;
    private static final AtomicInteger PORTS_USED = new AtomicInteger();

    /** The features whose level a test may choose. */
    private static final String FEATURES = "(group|share|streams|transaction)\\.version";

    final String id;
    final List<String> scramCredentials;
    private final List<Node> nodes = new CopyOnWriteArrayList<>();
    private final Map<String, Integer> ports = new ConcurrentHashMap<>();
    private boolean hasFeatureLevels;

    Cluster(String id, List<String> scramCredentials) {
        this.id = id;
        this.scramCredentials = scramCredentials;
    }

    Node add(SharedServer shared) {
        var node = new Node(this, shared);
        nodes.add(node);
        return node;
    }

    int size() {
        return nodes.size();
    }

    List<Node> controllers() {
        return nodes.stream().filter(Node::isController).toList();
    }

    List<Node> runningBrokers() {
        return nodes.stream().filter(node -> node.isBroker() && node.isRunning()).toList();
    }

    /** Returns a port that stays the same through restarts of the node. */
    int port(int node, String purpose) {
        String key = node + " " + purpose;
        return ports.computeIfAbsent(key, unused -> FIRST_PORT + PORTS_USED.getAndIncrement() % PORT_COUNT);
    }

    /** Kafka takes its feature levels from the formatter. Sluice starts at the latest, so this lowers them, once. */
    synchronized void setFeatureLevels(Client client) {
        if (hasFeatureLevels) {
            return;
        }
        hasFeatureLevels = true;

        BootstrapMetadata wanted = controllers().get(0).bootstrapMetadata();
        if (wanted.metadataVersion().isLessThan(MetadataVersion.latestProduction())) {
            CurrentTest.note("the latest metadata.version in place of an older one");
        }

        client.featureLevels().forEach((feature, level) -> {
            boolean isTooHigh = feature.matches(FEATURES) && level > wanted.featureLevel(feature);
            if (isTooHigh && !client.lowerFeature(feature, wanted.featureLevel(feature))) {
                CurrentTest.note("the latest " + feature + " in place of an older one");
            }
        });
    }
}
