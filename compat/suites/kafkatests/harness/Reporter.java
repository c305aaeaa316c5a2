package harness;

import java.time.LocalTime;
import java.util.Arrays;
import java.util.Optional;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/** Turns JUnit's callbacks for one batch into the events that worker.go describes. */
final class Reporter implements TestExecutionListener {
    private final Watchdog watchdog;
    private TestPlan plan;

    Reporter(Watchdog watchdog) {
        this.watchdog = watchdog;
    }

    static Optional<MethodSource> method(TestIdentifier test) {
        return test.getSource().filter(MethodSource.class::isInstance).map(MethodSource.class::cast);
    }

    @Override
    public void testPlanExecutionStarted(TestPlan started) {
        plan = started;
        CurrentTest.reset();
        watchdog.restart();
    }

    @Override
    public void testPlanExecutionFinished(TestPlan finished) {
        watchdog.stop();
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        watchdog.restart();
        if (method(test).isPresent()) {
            CurrentTest.get().begin();
            Events.send("started", name(test), LocalTime.now() + " " + test.getDisplayName());
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        if (method(test).isEmpty()) {
            plan.getChildren(test).forEach(child -> executionSkipped(child, reason));
            return;
        }

        Events.send("result", name(test), "skipped", "", reason);
        finish(test);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        watchdog.restart();
        if (test.isTest() || result.getThrowable().isPresent() || CurrentTest.get().crash() != null) {
            report(test, result);
            CurrentTest.reset();
        }
        finish(test);
    }

    private void report(TestIdentifier test, TestExecutionResult result) {
        CurrentTest current = CurrentTest.get();
        result.getThrowable().ifPresent(Events::log);
        String detail = result.getThrowable().map(Reporter::describe).orElse("");
        String outcome = switch (result.getStatus()) {
            case SUCCESSFUL -> "passed";
            case ABORTED -> "skipped";
            case FAILED -> "failed";
        };

        if (current.crash() != null) {
            outcome = "crashed";
            detail = current.crash();
        } else if (current.timedOut()) {
            outcome = "timed out";
        }

        Events.send("result", name(test), outcome, String.join("; ", current.notes()), detail);
    }

    private void finish(TestIdentifier test) {
        if (method(test).isPresent() && invocation(test).isEmpty()) {
            Events.send("finished", name(test));
        }
    }

    /** Returns "method" or "method[2]". A failure in the setup or teardown of a class has no method. */
    private static String name(TestIdentifier test) {
        return method(test).map(source -> source.getMethodName() + invocation(test)).orElse("(class)");
    }

    private static String invocation(TestIdentifier test) {
        String last = test.getUniqueIdObject().getLastSegment().getValue();
        return last.startsWith("#") ? "[" + last.substring(1) + "]" : "";
    }

    /** Returns the innermost line of a test class, and the exception. */
    private static String describe(Throwable failure) {
        String place = Arrays.stream(failure.getStackTrace())
            .filter(frame -> frame.getClassName().matches(".*kafka\\..*Test(\\$.*)?"))
            .map(frame -> frame.getFileName() + ":" + frame.getLineNumber() + " ")
            .findFirst()
            .orElse("");
        return place + failure;
    }
}
