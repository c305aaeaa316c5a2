package harness;

import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import kafka.server.BrokerServer;
import org.apache.kafka.common.message.CreateTopicsRequestData;
import org.apache.kafka.common.test.KafkaClusterTestKit;

/** Gives a test three brokers and three replicas, if the driver asks for that. Otherwise it changes nothing. */
public final class Replication {
    private static final Map<String, String> SETTINGS = Map.of(
        "default.replication.factor", "3",
        "min.insync.replicas", "2",
        "offsets.topic.replication.factor", "3",
        "transaction.state.log.replication.factor", "3",
        "transaction.state.log.min.isr", "2");

    private Replication() {}

    public static int atLeastThree(int count) {
        return Options.REPLICATED ? Math.max(count, 3) : count;
    }

    public static void configure(KafkaClusterTestKit.Builder cluster) {
        if (Options.REPLICATED) {
            SETTINGS.forEach(cluster::setConfigProp);
        }
    }

    /** Node ids count from 0, so the added brokers have the highest. */
    public static Set<BrokerServer> hideAdded(Set<BrokerServer> brokers, int requested) {
        return brokers.stream().filter(broker -> broker.config().nodeId() < requested).collect(Collectors.toSet());
    }

    /** Notes a topic that has escaped these changes, so that its test does not count as a replicated one. */
    static void check() {
        if (!Options.REPLICATED) {
            return;
        }
        for (Node broker : Nodes.runningBrokers()) {
            if (broker.client().fewestReplicas() < 3) {
                CurrentTest.note("a topic has fewer than three replicas");
            }
        }
    }

    /** A negative factor selects the default, or goes with an explicit assignment. */
    public static void replicate(CreateTopicsRequestData.CreatableTopic topic) {
        if (topic.replicationFactor() > 0) {
            topic.setReplicationFactor((short) atLeastThree(topic.replicationFactor()));
        }
    }
}
