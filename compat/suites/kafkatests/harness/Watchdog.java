package harness;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** Interrupts a test at its time limit. If the test ignores that, the driver kills the JVM. */
final class Watchdog {
    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    private final Thread tests;
    private final Duration limit;
    private Future<?> alarm = CompletableFuture.completedFuture(null);

    Watchdog(Thread tests, Duration limit) {
        this.tests = tests;
        this.limit = limit;
    }

    void restart() {
        stop();
        alarm = timer.schedule(this::expire, limit.toSeconds(), TimeUnit.SECONDS);
    }

    /** Also clears the interrupt, which belongs to the test that has ended. */
    void stop() {
        alarm.cancel(false);
        Thread.interrupted();
    }

    private void expire() {
        var dump = new StringBuilder("The test has reached its time limit. The threads are:\n");
        Thread.getAllStackTraces().forEach((thread, stack) -> {
            dump.append(thread.getName()).append('\n');
            for (StackTraceElement frame : stack) {
                dump.append("\tat ").append(frame).append('\n');
            }
        });
        Events.log(dump.toString());

        CurrentTest.get().timeOut();
        tests.interrupt();
    }
}
