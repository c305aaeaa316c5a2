package harness;

import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import kafka.server.SharedServer;

/** The nodes that the current batch has created. */
final class Nodes {
    /** The keys are a node's SharedServer, BrokerServer and ControllerServer. */
    private static final Map<Object, Node> BY_SERVER = new ConcurrentHashMap<>();

    private static final Map<String, Cluster> CLUSTERS = new ConcurrentHashMap<>();
    private static List<String> pendingScram = List.of();

    private Nodes() {}

    /** Tests format the controller's directory before they create it, so these belong to the next new cluster. */
    static synchronized void bootstrapScram(List<String> credentials) {
        pendingScram = List.copyOf(credentials);
    }

    static synchronized void register(Object server, SharedServer shared) {
        Cluster cluster = CLUSTERS.computeIfAbsent(shared.clusterId(), id -> new Cluster(id, pendingScram));
        pendingScram = List.of();

        Node node = BY_SERVER.computeIfAbsent(shared, key -> cluster.add(shared));
        node.addRole(server);
        BY_SERVER.put(server, node);
    }

    /** Returns null for an unknown server. */
    static Node of(Object server) {
        return BY_SERVER.get(server);
    }

    static boolean anyRunning() {
        return BY_SERVER.values().stream().anyMatch(Node::isRunning);
    }

    static List<Node> runningBrokers() {
        return CLUSTERS.values().stream().flatMap(cluster -> cluster.runningBrokers().stream()).toList();
    }

    static void killAll() throws Exception {
        for (Node node : BY_SERVER.values()) {
            node.kill();
        }
        BY_SERVER.clear();
        CLUSTERS.clear();
    }
}
