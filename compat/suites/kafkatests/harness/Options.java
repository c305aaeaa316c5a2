package harness;

import java.time.Duration;

/** What the driver passes as system properties. */
final class Options {
    /** The path of the Sluice binary, or empty to run Kafka's own broker. */
    static final String BINARY = System.getProperty("harness.binary", "");

    static final boolean ON_KAFKA = BINARY.isEmpty();

    /** Whether each cluster gets three brokers, and each topic three replicas. */
    static final boolean REPLICATED = Boolean.getBoolean("harness.replicated");

    /** The time for one test, or for the setup or teardown of a class. */
    static final Duration TIME_LIMIT = Duration.ofSeconds(Long.getLong("harness.seconds", 0));

    private Options() {}
}
