package harness;

import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.common.test.api.ClusterTemplate;
import org.apache.kafka.common.test.api.ClusterTest;
import org.apache.kafka.common.test.api.ClusterTests;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.TestPlan;

/** Lists the test methods of classes. It fails if a class does not load or has no test. */
public final class Catalog {
    private Catalog() {}

    /** The arguments are the file to write and the classes. Each line of the file has a class and a method. */
    public static void main(String[] args) throws Exception {
        Launcher launcher = Worker.launcher();
        List<String> lines = new ArrayList<>();

        for (String name : Arrays.asList(args).subList(1, args.length)) {
            Class<?> type = Class.forName(name, false, Catalog.class.getClassLoader());
            TestPlan plan = launcher.discover(Worker.request(type).build());
            Set<String> methods = names(withBroker(methods(plan)));
            if (methods.isEmpty()) {
                throw new IllegalStateException(name + " has no tests");
            }
            methods.forEach(method -> lines.add(name + "\t" + method));
        }

        Files.write(Path.of(args[0]), lines);
    }

    private static List<Method> methods(TestPlan plan) {
        return plan.getRoots().stream()
            .flatMap(root -> plan.getDescendants(root).stream())
            .flatMap(test -> Reporter.method(test).stream())
            .map(MethodSource::getJavaMethod)
            .toList();
    }

    /** In a class that requests its clusters with annotations, the methods without one are unit tests. */
    private static List<Method> withBroker(List<Method> methods) {
        List<Method> annotated = methods.stream().filter(Catalog::requestsCluster).toList();
        return annotated.isEmpty() ? methods : annotated;
    }

    private static boolean requestsCluster(Method method) {
        return method.isAnnotationPresent(ClusterTest.class)
            || method.isAnnotationPresent(ClusterTests.class)
            || method.isAnnotationPresent(ClusterTemplate.class);
    }

    private static Set<String> names(List<Method> methods) {
        Set<String> names = new TreeSet<>();
        for (Method method : methods) {
            if (!names.add(method.getName())) {
                throw new IllegalStateException("two tests have the name of " + method);
            }
        }
        return names;
    }
}
