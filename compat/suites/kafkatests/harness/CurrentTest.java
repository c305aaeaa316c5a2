package harness;

import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;

/** What the harness has observed since the last result. Any thread may add to it. */
final class CurrentTest {
    private static volatile CurrentTest current = new CurrentTest();

    private final Set<String> notes = new ConcurrentSkipListSet<>();
    private volatile boolean hadBroker;
    private volatile boolean timedOut;
    private volatile String crash;

    static CurrentTest get() {
        return current;
    }

    static void reset() {
        current = new CurrentTest();
    }

    /** Records how the test differs from its run on Kafka. A pass with a note is counted as relaxed. */
    static void note(String difference) {
        current.notes.add(difference);
    }

    /** Returns the error that ends a test which needs a part of the JVM broker. The test may swallow it. */
    static Error needs(String part) {
        note("needs " + part);
        return new Error("the test needs " + part);
    }

    void begin() {
        TestBody.begin();
        hadBroker = Nodes.anyRunning();
    }

    void brokerStarted() {
        hadBroker = true;
    }

    void timeOut() {
        timedOut = true;
    }

    boolean timedOut() {
        return timedOut;
    }

    void brokerCrashed(String description) {
        crash = description;
    }

    /** Describes a broker's panic, failed shutdown or exit that the test did not request, or returns null. */
    String crash() {
        return crash;
    }

    Set<String> notes() {
        return hadBroker || Options.ON_KAFKA ? notes : Set.of("no broker");
    }
}
