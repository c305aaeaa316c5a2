package harness;

import java.lang.reflect.Method;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.message.DescribeDelegationTokenRequestData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.DescribeDelegationTokenResponse;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.metadata.BrokerState;

/** Stands for a BrokerServer or a ControllerServer, and for its socket server, request handler and lifecycle. */
final class ServerStub extends Stub {
    ServerStub(Node node) {
        super(node);
    }

    @Override
    Object value(Method method, Object[] args) throws Exception {
        Class<?> type = method.getReturnType();
        return switch (method.getName()) {
            case "startup" -> start();
            case "shutdown" -> shutDown(args);
            case "awaitShutdown" -> null;
            case "brokerState", "state" -> state();
            case "isShutdown" -> !node.isRunning();
            case "initialUnfenceFuture" -> CompletableFuture.completedFuture(null);

            case "config" -> node.config;
            case "brokerId" -> node.id;
            case "clusterId" -> node.cluster.id;
            case "boundPort" -> node.port(((ListenerName) args[0]).value());
            case "isConsumerGroupProtocolEnabled" -> true;
            case "tokenCache" -> tokenCache();

            case "socketServer", "dataPlaneRequestProcessor", "lifecycleManager" -> as(type);
            case "controller", "raftManager", "loader" -> new ControllerStub(node).as(type);
            case "metadataCache" -> new MetadataStub(node).as(type);
            case "groupCoordinator", "groupConfigManager" -> new GroupsStub(node).as(type);
            case "replicaManager", "logManager" -> new ReplicasStub(node).as(type);
            case "authorizerPlugin" -> node.hasAuthorizer() ? new AuthorizerStub(node).asPlugin() : null;
            default -> throw unknown(method);
        };
    }

    private Void start() throws Exception {
        node.start();
        return null;
    }

    private Void shutDown(Object[] args) throws Exception {
        if (TestBody.hasEnded()) {
            node.kill();
            return null;
        }

        if (node.isRunning() && node.isBroker() && node.isController()) {
            CurrentTest.note("both roles of a combined node stop together");
        }

        boolean hasNoTime = args.length == 1 && Duration.ZERO.equals(args[0]);
        if (hasNoTime || !node.config.getBoolean("controlled.shutdown.enable")) {
            node.kill();
        } else {
            node.stop();
        }
        return null;
    }

    private BrokerState state() {
        if (node.isRunning()) {
            return BrokerState.RUNNING;
        }
        return node.wasStarted() ? BrokerState.SHUTTING_DOWN : BrokerState.NOT_RUNNING;
    }

    private DelegationTokenCache tokenCache() {
        var request = new DescribeDelegationTokenRequestData().setOwners(null);
        var cache = new DelegationTokenCache(List.of());
        for (DelegationToken token : node.client().send(request, 3, DescribeDelegationTokenResponse.class).tokens()) {
            cache.updateCache(token, Map.of());
        }
        return cache;
    }
}
