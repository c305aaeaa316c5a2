package harness;

import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.server.quota.QuotaType;

/** The checks that a test may omit on Sluice. Each leaves a note in the result when it applies. */
public final class Relaxations {
    private static final Pattern ERROR_MESSAGE = Pattern.compile("rrorMessage=(null|'.*?')(?=, \\w+=|\\))");

    private Relaxations() {}

    /** Applies to two responses that differ only in their error messages. */
    public static boolean ignoreErrorMessages(Object expected, Object actual) {
        boolean hasMessage = ERROR_MESSAGE.matcher(String.valueOf(expected)).find();
        if (Options.ON_KAFKA || !hasMessage || !withoutMessages(expected).equals(withoutMessages(actual))) {
            return false;
        }

        CurrentTest.note("error messages are not compared");
        return true;
    }

    /** Applies to a helper that only reads the JVM broker's metrics or caches. */
    public static boolean skipInternalCheck() throws InterruptedException {
        if (Options.ON_KAFKA) {
            return false;
        }

        CurrentTest.note("a check of the JVM broker's metrics or caches is skipped");
        // Some of these helpers also wait for a change to reach every broker.
        Thread.sleep(200);
        return true;
    }

    /** Applies to the share state APIs, which only Kafka's brokers use, in the tests that send every request. */
    public static boolean skipShareStateRequest(AbstractRequest request) {
        int key = request.apiKey().id;
        boolean isShareState = key >= ApiKeys.INITIALIZE_SHARE_GROUP_STATE.id
            && key <= ApiKeys.READ_SHARE_GROUP_STATE_SUMMARY.id;
        if (Options.ON_KAFKA || !isShareState || !isCalledFrom("testAuthorizationWith")) {
            return false;
        }

        CurrentTest.note("the share state APIs are skipped");
        return true;
    }

    /** Replaces the broker's metric of throttle time with the client's, which has what the responses said. */
    public static KafkaMetric throttleTimeOfClient(QuotaType quota, Producer<?, ?> producer, Consumer<?, ?> consumer) {
        CurrentTest.note("a client's metric in place of the JVM broker's");
        var metrics = quota == QuotaType.PRODUCE ? producer.metrics() : consumer.metrics();
        return (KafkaMetric) metrics.values().stream()
            .filter(metric -> metric.metricName().name().endsWith("-throttle-time-max"))
            .findFirst()
            .orElseThrow();
    }

    private static boolean isCalledFrom(String prefix) {
        return StackWalker.getInstance().walk(stack -> stack.anyMatch(f -> f.getMethodName().startsWith(prefix)));
    }

    private static String withoutMessages(Object response) {
        return ERROR_MESSAGE.matcher(String.valueOf(response)).replaceAll("");
    }
}
