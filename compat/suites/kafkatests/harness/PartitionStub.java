package harness;

import java.io.File;
import java.lang.reflect.Method;
import java.util.Set;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** Stands for one replica of a partition, and for its log. */
final class PartitionStub extends Stub {
    private final TopicPartition partition;

    PartitionStub(Node node, TopicPartition partition) {
        super(node);
        this.partition = partition;
    }

    File directory() {
        return node.directory().resolve(partition.toString()).toFile();
    }

    @Override
    Object value(Method method, Object[] args) {
        return switch (method.getName()) {
            case "leaderLogIfLocal" -> isLeader() ? as(UnifiedLog.class) : null;
            case "leaderIdIfLocal" -> isLeader() ? node.id : null;
            case "leaderReplicaIdOpt" -> state().leaderId();
            case "getLeaderEpoch" -> state().leaderEpoch();
            case "inSyncReplicaIds" -> Set.copyOf(state().isrNodes());

            // No response has the log end offset of a replica.
            case "logEndOffset", "highWatermark" -> offsets().highWatermark();
            case "logStartOffset", "localLogStartOffset" -> offsets().logStartOffset();
            case "config" ->
                new LogConfig(node.anyClient().settings(ConfigResource.Type.TOPIC, partition.topic(), source -> true));
            case "dir" -> directory();
            case "parentDir" -> directory().getParent();
            default -> throw unknown(method);
        };
    }

    private boolean isLeader() {
        return node.client().listOffset(partition, ListOffsetsRequest.LATEST_TIMESTAMP) >= 0;
    }

    private MetadataResponsePartition state() {
        return node.anyClient().partition(partition).orElseThrow();
    }

    /** A follower gives its own offsets only in response to a fetch, which must begin within the log. */
    private FetchResponseData.PartitionData offsets() {
        if (!node.isRunning()) {
            throw CurrentTest.needs("the log of a stopped broker");
        }

        long start = node.cluster.runningBrokers().stream()
            .mapToLong(broker -> broker.client().listOffset(partition, ListOffsetsRequest.EARLIEST_TIMESTAMP))
            .max()
            .orElseThrow();
        return node.client().fetch(partition, start);
    }
}
