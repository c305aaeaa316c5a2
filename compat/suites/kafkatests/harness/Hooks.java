package harness;

import java.lang.reflect.Method;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import kafka.server.SharedServer;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;

/** What the patched classes call to set up a test. */
public final class Hooks {
    private static KeyPair rsaKeyPair;

    private Hooks() {}

    public static boolean onSluice() {
        return !Options.ON_KAFKA;
    }

    public static void note(String difference) {
        CurrentTest.note(difference);
    }

    public static void serverCreated(Object server, SharedServer shared) {
        if (onSluice()) {
            Nodes.register(server, shared);
        }
    }

    /** A server is not yet replaced while its constructor runs. */
    public static boolean isReplaced(Object server) {
        return Nodes.of(server) != null;
    }

    public static Object call(Object server, String name, Object[] args) throws Exception {
        Method method = Arrays.stream(server.getClass().getMethods())
            .filter(candidate -> candidate.getName().equals(name) && !candidate.isBridge())
            .findFirst()
            .orElseThrow();
        return new ServerStub(Nodes.of(server)).call(method, args);
    }

    public static void formatWithScram(List<String> credentials) {
        Nodes.bootstrapScram(credentials);
    }

    public static void exit(int status) {
        throw new IllegalStateException("the test tried to exit with status " + status);
    }

    /** Each cluster of a template runs in one layout: a combined node, or else dedicated controllers. */
    public static Set<Type> oneLayout(ClusterConfig cluster, Set<Type> layouts) {
        if (layouts.size() == 1) {
            return layouts;
        }
        boolean oneNode = cluster.numBrokers() == 1 && cluster.numControllers() == 1;
        return Set.of(oneNode ? Type.CO_KRAFT : Type.KRAFT);
    }

    /** All certificates share one key, because generating one takes seconds. */
    public static synchronized KeyPair rsaKeyPair() throws NoSuchAlgorithmException {
        if (rsaKeyPair == null) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
            generator.initialize(2048);
            rsaKeyPair = generator.generateKeyPair();
        }
        return rsaKeyPair;
    }
}
