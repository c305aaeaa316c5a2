package harness;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalTime;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.utils.Utils;

/** One run of "sluice serve". Its log goes to the transcript. */
final class BrokerProcess {
    /** Sluice writes this file. A directory without it holds only what Kafka's formatter wrote. */
    private static final String MARKER = "sluice.strict-config";

    private static final long STOP_SECONDS = 60;

    private final int id;
    private final Process process;
    private final Thread logReader;
    private volatile String lastLine = "";
    private volatile boolean mustRun;

    BrokerProcess(int id, Path directory, Properties settings) throws IOException {
        this.id = id;
        if (!Files.exists(directory.resolve(MARKER))) {
            Utils.delete(directory.toFile());
        }

        Path file = Files.createTempFile("server", ".properties");
        try (OutputStream out = Files.newOutputStream(file)) {
            settings.store(out, null);
        }
        Events.log("node " + id + " starts with " + new TreeMap<>(settings));

        var command = new ProcessBuilder(Options.BINARY, "serve", file.toString()).redirectErrorStream(true);
        // Sluice would read these variables as settings.
        command.environment().keySet().removeIf(name -> name.startsWith("KAFKA_") || name.startsWith("SLUICE_"));
        process = command.start();
        logReader = Background.start("log of node " + id, this::copyLog);
    }

    boolean isAlive() {
        return process.isAlive();
    }

    String lastLine() {
        return lastLine;
    }

    /** From now on, an exit that the test did not request fails it. */
    void reportCrash() {
        mustRun = true;
        process.onExit().thenRun(this::checkRunning);
    }

    /** Sends signals through the handle, because Process.destroy would also close the log. */
    void stop(boolean gracefully) throws InterruptedException {
        // A process that is still starting may have no handler for signals yet, or be about to reject its settings.
        boolean hasStarted = mustRun;
        checkRunning();
        mustRun = false;
        if (!process.isAlive()) {
            logReader.join();
            return;
        }

        Events.log(LocalTime.now() + " node " + id + (gracefully ? " gets SIGTERM" : " gets SIGKILL"));
        if (gracefully) {
            process.toHandle().destroy();
            if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
                crashed("did not stop in " + STOP_SECONDS + " s");
            } else if (hasStarted && process.exitValue() != 0) {
                crashed("exited with status " + process.exitValue() + " after SIGTERM");
            }
        }

        process.toHandle().destroyForcibly();
        process.waitFor();
        logReader.join();
    }

    private void checkRunning() {
        if (mustRun && !process.isAlive()) {
            crashed("exited with status " + process.exitValue());
        }
    }

    private void crashed(String how) {
        CurrentTest.get().brokerCrashed("node " + id + " " + how);
    }

    private void copyLog() throws IOException {
        try (BufferedReader log = process.inputReader()) {
            for (String line = log.readLine(); line != null; line = log.readLine()) {
                lastLine = line;
                Events.log("node " + id + ": " + line);

                // A test may expect a start to fail, but not in this way.
                if (line.startsWith("panic: ") || line.startsWith("fatal error: ")) {
                    crashed("ended with " + line);
                }
            }
        }
    }
}
