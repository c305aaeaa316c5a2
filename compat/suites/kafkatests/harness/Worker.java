package harness;

import java.io.BufferedReader;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs tests one at a time, until its standard input ends. Each line of the input is a batch: a class and some of its
 * methods, separated by tabs.
 */
public final class Worker {
    private Worker() {}

    public static void main(String[] args) throws Exception {
        var batches = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        System.setIn(InputStream.nullInputStream());
        Launcher launcher = launcher();
        var watchdog = new Watchdog(Thread.currentThread(), Options.TIME_LIMIT);

        for (String line = batches.readLine(); line != null; line = batches.readLine()) {
            List<String> fields = List.of(line.split("\t"));
            Class<?> type = Class.forName(fields.get(0), false, Worker.class.getClassLoader());
            PostDiscoveryFilter filter = only(fields.subList(1, fields.size()));

            launcher.execute(request(type).filters(filter).build(), new Reporter(watchdog));
            Nodes.killAll();
            Events.send("done");
        }

        // Tests leave threads and shutdown hooks behind.
        Runtime.getRuntime().halt(0);
    }

    /** Without Kafka's own discovery filter, the tests that it marks as flaky run too. */
    static Launcher launcher() {
        return LauncherFactory.create(LauncherConfig.builder()
            .enablePostDiscoveryFilterAutoRegistration(false)
            .enableTestExecutionListenerAutoRegistration(false)
            .build());
    }

    /** The watchdog replaces JUnit's time limits, because it also prints the threads. */
    static LauncherDiscoveryRequestBuilder request(Class<?> type) {
        return LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectClass(type))
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled");
    }

    private static PostDiscoveryFilter only(List<String> methods) {
        return test -> {
            if (test.getSource().orElse(null) instanceof MethodSource source) {
                return FilterResult.includedIf(methods.contains(source.getMethodName()));
            }
            return FilterResult.included("a container");
        };
    }
}
