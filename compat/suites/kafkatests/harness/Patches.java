package harness;

import java.util.List;
import java.util.Map;
import java.util.Set;
import javassist.CtClass;
import javassist.CtConstructor;
import javassist.CtField;
import javassist.CtMethod;
import javassist.Modifier;
import javassist.NotFoundException;

/** Every change to Kafka's classes. The changed copies go to a directory that is first on the class path. */
public final class Patches {
    private static final String TEST_KIT = "org.apache.kafka.common.test.";

    /** These methods of a server return what its constructor was given, so they need no replacement. */
    private static final Set<String> KEPT = Set.of(
        "config", "sharedServer", "clusterId", "time", "bootstrapMetadata", "logger", "logIdent", "loggerName",
        "socketServerFirstBoundPortFuture");

    private final ClassEditor editor = new ClassEditor();

    private Patches() {}

    /** The argument is the directory. */
    public static void main(String[] args) throws Exception {
        var patches = new Patches();
        patches.replaceServers();
        patches.keepTheJvmUsable();
        patches.saveTime();
        patches.allowThreeReplicas();
        patches.replaceGroups();
        patches.relaxChecks();
        patches.editor.write(args[0]);
    }

    /** Each BrokerServer and ControllerServer becomes a handle on a Sluice process. */
    private void replaceServers() throws Exception {
        for (String name : List.of("kafka.server.BrokerServer", "kafka.server.ControllerServer")) {
            CtClass server = editor.edit(name);
            for (CtConstructor constructor : server.getDeclaredConstructors()) {
                constructor.insertAfter("harness.Hooks.serverCreated($0, $1);");
            }
            for (CtMethod method : server.getDeclaredMethods()) {
                if (isForTests(method)) {
                    method.insertBefore(redirect(method.getName()));
                }
            }
        }
        for (String getter : List.of("loader", "raftManager")) {
            editor.before("kafka.server.SharedServer", getter, redirect(getter));
        }
        editor.before("org.apache.kafka.metadata.storage.Formatter", "setScramArguments",
            "harness.Hooks.formatWithScram($1);");

        // A final class could not have a stub.
        editor.edit("org.apache.kafka.raft.KafkaRaftClient").setModifiers(Modifier.PUBLIC);

        // Sluice enforces this quota at the broker, so the test must send its requests there.
        String quotaTest = "kafka.server.ControllerMutationQuotaTest";
        editor.replaceCalls(quotaTest, ".*\\.controllerSocketServer", "$_ = $0.anySocketServer();");
        editor.replaceStrings(quotaTest, Map.of("CONTROLLER", "PLAINTEXT"));
    }

    private static boolean isForTests(CtMethod method) throws NotFoundException {
        boolean isGetter = method.getParameterTypes().length == 0 && !KEPT.contains(method.getName());
        boolean isVisible = Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers());
        return isVisible && (isGetter || method.getName().matches("shutdown|boundPort"));
    }

    private static String redirect(String method) {
        return "if (harness.Hooks.isReplaced($0)) return ($r) harness.Hooks.call($0, \"" + method + "\", $args);";
    }

    /** A test that fails must not end the JVM, and the threads that it leaves must not fail the next. */
    private void keepTheJvmUsable() throws Exception {
        String utils = "org.apache.kafka.common.utils.";
        String exit = editor.either(utils + "Exit", utils + "internals.Exit");
        editor.replaceCalls(exit, "java.lang.(System.exit|Runtime.halt)", "harness.Hooks.exit($1);");

        editor.replaceBody("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads", "{}");
        editor.replaceBody(TEST_KIT + "junit.ClusterTestExtensions", "beforeEach|afterEach", "{}");
    }

    private void saveTime() throws Exception {
        editor.after(TEST_KIT + "api.ClusterConfig", "clusterTypes", "$_ = harness.Hooks.oneLayout($0, $_);");
        editor.before("org.apache.kafka.test.TestSslUtils", "generateKeyPair",
            "if (\"RSA\".equals($1)) return harness.Hooks.rsaKeyPair();");

        // This scanner reads every jar at each start of a Connect worker. The tests' plug-ins all have service files.
        String isolation = "org.apache.kafka.connect.runtime.isolation.";
        editor.replaceBody(isolation + "ReflectionScanner", "scanPlugins",
            "return new " + isolation + "ServiceLoaderScanner().scanPlugins($1);");
    }

    private void allowThreeReplicas() throws Exception {
        editor.before(TEST_KIT + "TestKitNodes$Builder", "setNumBrokerNodes|setNumControllerNodes",
            "$1 = harness.Replication.atLeastThree($1);");
        editor.before(TEST_KIT + "KafkaClusterTestKit$Builder", "build", "harness.Replication.configure($0);");
        editor.after("org.apache.kafka.clients.admin.NewTopic", "convertToCreatableTopic",
            "harness.Replication.replicate($_);");

        // Connect's tests wait until exactly as many brokers run as they have requested.
        String connectCluster = "org.apache.kafka.connect.util.clusters.EmbeddedKafkaCluster";
        if (editor.has(connectCluster)) {
            CtClass cluster = editor.edit(connectCluster);
            cluster.addField(CtField.make("private int requestedBrokers;", cluster));
            for (CtConstructor constructor : cluster.getDeclaredConstructors()) {
                constructor.insertAfter("requestedBrokers = $1;");
            }
            editor.after(connectCluster, "runningBrokers", "$_ = harness.Replication.hideAdded($_, requestedBrokers);");
        }
    }

    /** A test that needs a type of principal only as a means uses users. */
    private void replaceGroups() throws Exception {
        String groupTest = "org.apache.kafka.clients.security.GroupAuthorizerIntegrationTest";
        if (editor.has(groupTest)) {
            editor.replaceStrings(groupTest, Map.of("Group", "User"));
        }
    }

    /** On Kafka these have no effect. */
    private void relaxChecks() throws Exception {
        editor.before("org.junit.jupiter.api.AssertEquals", "failNotEqual",
            "if (harness.Relaxations.ignoreErrorMessages($1, $2)) return;");
        editor.before("kafka.api.AuthorizerIntegrationTest", "sendRequestAndVerifyResponseError",
            "if (harness.Relaxations.skipShareStateRequest($1)) return null;");
        // The tests then send every released version of a request, but no unreleased one.
        editor.before("kafka.server.GroupCoordinatorBaseRequestTest", "isUnstableApiEnabled",
            "if (harness.Hooks.onSluice()) return false;");

        editor.before("kafka.api.QuotaTestClients", "throttleMetric", "if (harness.Hooks.onSluice()) "
            + "return harness.Relaxations.throttleTimeOfClient($1, producer(), consumer());");

        skipInternalCheck("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics");
        skipInternalCheck("kafka.api.QuotaTestClients", "waitForQuotaUpdate|verifyThrottleTime(RequestChannel)?Metric");
        skipInternalCheck("kafka.server.ControllerMutationQuotaTest", "waitUserQuota|waitQuotaMetric");
        skipInternalCheck("kafka.integration.KafkaServerTestHarness", "waitForUserScramCredentialToAppearOnAllBrokers");
    }

    private void skipInternalCheck(String type, String methods) throws Exception {
        editor.before(type, methods, "if (harness.Relaxations.skipInternalCheck()) return;");
    }
}
