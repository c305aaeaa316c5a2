package harness;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;

/** Stands for a broker's metadata cache. */
final class MetadataStub extends Stub {
    MetadataStub(Node node) {
        super(node);
    }

    @Override
    Object value(Method method, Object[] args) {
        Client client = node.anyClient();
        return switch (method.getName()) {
            case "hasAliveBroker" -> client.liveBrokers().contains((Integer) args[0]);
            case "getAliveBrokerNode" -> endpoints(List.of((Integer) args[0]), args[1]).get(args[0]);
            case "getAliveBrokerNodes" -> List.copyOf(endpoints(client.liveBrokers(), args[0]).values());

            case "contains" -> args[0] instanceof TopicPartition partition
                ? client.partition(partition).isPresent()
                : topic(args[0]).isPresent();
            case "numPartitions" -> topic(args[0]).map(topic -> topic.partitions().size()).orElse(null);
            case "getTopicId" -> topic(args[0]).map(topic -> topic.topicId()).orElse(Uuid.ZERO_UUID);
            case "getTopicMetadata" -> ((Set<?>) args[0]).stream().flatMap(name -> topic(name).stream()).toList();
            case "topicConfig" ->
                client.settings(ConfigResource.Type.TOPIC, (String) args[0], ConfigSource.TOPIC_CONFIG::equals);

            case "getLeaderAndIsr" -> partition(args[0], args[1]).map(MetadataStub::leaderAndIsr).orElse(null);
            case "getPartitionLeaderEndpoint" -> partition(args[0], args[1])
                .map(state -> endpoints(List.of(state.leaderId()), args[2]).get(state.leaderId()))
                .orElse(null);
            case "getPartitionReplicaEndpoints" -> client.partition((TopicPartition) args[0])
                .map(state -> endpoints(state.replicaNodes(), args[1]))
                .orElse(Map.of());
            default -> throw unknown(method);
        };
    }

    private Optional<MetadataResponseTopic> topic(Object name) {
        return node.anyClient().topic((String) name);
    }

    private Optional<MetadataResponsePartition> partition(Object topic, Object index) {
        return node.anyClient().partition(new TopicPartition((String) topic, (Integer) index));
    }

    private static LeaderAndIsr leaderAndIsr(MetadataResponsePartition state) {
        return new LeaderAndIsr(
            state.leaderId(), state.leaderEpoch(), state.isrNodes(), LeaderRecoveryState.RECOVERED, 0);
    }

    /** Returns the addresses of those brokers that are running. */
    private Map<Integer, org.apache.kafka.common.Node> endpoints(List<Integer> ids, Object listener) {
        Map<Integer, org.apache.kafka.common.Node> endpoints = new TreeMap<>();
        for (Node broker : node.cluster.runningBrokers()) {
            if (ids.contains(broker.id)) {
                int port = broker.port(((ListenerName) listener).value());
                endpoints.put(broker.id, new org.apache.kafka.common.Node(broker.id, "localhost", port));
            }
        }
        return endpoints;
    }
}
