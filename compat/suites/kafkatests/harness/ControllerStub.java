package harness;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.raft.LeaderAndEpoch;

/** Stands for the controller, its Raft client and log, and a broker's metadata loader. */
final class ControllerStub extends Stub {
    ControllerStub(Node node) {
        super(node);
    }

    @Override
    Object value(Method method, Object[] args) throws Exception {
        return switch (method.getName()) {
            case "raftLog", "client" -> as(method.getReturnType());
            case "endOffset" -> endOffset();
            case "lastAppliedOffset" -> Long.MAX_VALUE;
            case "waitForReadyBrokers" -> CompletableFuture.completedFuture(null);
            case "isActive" -> node.anyClient().activeController() == node.id;
            case "leaderAndEpoch" -> new LeaderAndEpoch(OptionalInt.of(node.anyClient().activeController()), 1);
            case "findAllTopicIds" -> CompletableFuture.completedFuture(node.anyClient().topicIds());
            case "findTopicIds" -> CompletableFuture.completedFuture(topicIdResults());
            default -> throw unknown(method);
        };
    }

    /** Tests compare this with each broker's applied offset, to wait for a change. No request returns that offset. */
    private org.apache.kafka.raft.LogOffsetMetadata endOffset() throws InterruptedException {
        Thread.sleep(100);
        return new org.apache.kafka.raft.LogOffsetMetadata(1);
    }

    private Map<String, ResultOrError<Uuid>> topicIdResults() {
        return node.anyClient().topicIds().entrySet().stream()
            .collect(Collectors.toMap(Map.Entry::getKey, entry -> ResultOrError.of(entry.getValue())));
    }
}
