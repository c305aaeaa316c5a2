package harness;

import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.util.List;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** Stands for a broker's replica manager and log manager. */
final class ReplicasStub extends Stub {
    ReplicasStub(Node node) {
        super(node);
    }

    @Override
    Object value(Method method, Object[] args) throws IOException {
        return switch (method.getName()) {
            case "config" -> node.config;
            case "metadataCache" -> new MetadataStub(node).as(method.getReturnType());
            case "logManager" -> as(method.getReturnType());
            // Tests look in these directories for Kafka's checkpoint files, which must not list a deleted topic.
            case "liveLogDirs" -> List.of(Files.createTempDirectory("empty").toFile());
            case "onlinePartition" -> partition((TopicPartition) args[0]);
            case "getLog", "localLog", "localLogOrException" -> log((TopicPartition) args[0]);
            default -> throw unknown(method);
        };
    }

    private kafka.cluster.Partition partition(TopicPartition partition) {
        boolean isOnline = node.isRunning() && isAssigned(partition);
        return isOnline ? new PartitionStub(node, partition).as(kafka.cluster.Partition.class) : null;
    }

    private UnifiedLog log(TopicPartition partition) {
        var stub = new PartitionStub(node, partition);
        boolean exists = node.isRunning() ? isAssigned(partition) : stub.directory().exists();
        return exists ? stub.as(UnifiedLog.class) : null;
    }

    private boolean isAssigned(TopicPartition partition) {
        return node.client().partition(partition).filter(state -> state.replicaNodes().contains(node.id)).isPresent();
    }
}
