package harness;

import java.lang.reflect.Method;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;

/** A JUnit extension that notices the end of a test's body. The teardown can then kill brokers, which is faster. */
public final class TestBody implements InvocationInterceptor {
    private static volatile boolean ended;

    static void begin() {
        ended = false;
    }

    static boolean hasEnded() {
        return ended;
    }

    @Override
    public void interceptTestMethod(
            Invocation<Void> body, ReflectiveInvocationContext<Method> method, ExtensionContext context)
            throws Throwable {
        try {
            body.proceed();
            Replication.check();
        } finally {
            ended = true;
        }
    }

    @Override
    public void interceptTestTemplateMethod(
            Invocation<Void> body, ReflectiveInvocationContext<Method> method, ExtensionContext context)
            throws Throwable {
        interceptTestMethod(body, method, context);
    }
}
