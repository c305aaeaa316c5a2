package harness;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisHelper;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Stands for an object inside the JVM broker. Tests read such objects, mostly to wait for a change. A stub gets the
 * value with a request to Sluice. A call that it does not know ends the test.
 */
abstract class Stub {
    private static final Map<Class<?>, Class<?>> PROXY_CLASSES = new ConcurrentHashMap<>();

    final Node node;

    Stub(Node node) {
        this.node = node;
    }

    /** Returns the result of a call. Null stands for an empty Optional or Option, and a List for Scala's sequences. */
    abstract Object value(Method method, Object[] args) throws Exception;

    final Object call(Method method, Object[] args) throws Exception {
        if (method.getName().equals("toString")) {
            return "node " + node.id;
        }

        Object value = value(method, args);
        Class<?> type = method.getReturnType();
        if (type == Optional.class) {
            return Optional.ofNullable(value);
        }
        if (type == scala.Option.class) {
            return scala.Option.apply(value);
        }
        if (value instanceof List<?> list && type.getName().startsWith("scala.")) {
            return CollectionConverters.asScala(list).toList();
        }
        if (value instanceof Set<?> set && type.getName().startsWith("scala.")) {
            return CollectionConverters.asScala(set).toSet();
        }
        return value;
    }

    /** Returns an instance of one of Kafka's types whose calls go to this stub. No constructor runs. */
    final <T> T as(Class<T> type) {
        Object instance = ObjenesisHelper.newInstance(PROXY_CLASSES.computeIfAbsent(type, Stub::proxyClass));
        ((javassist.util.proxy.Proxy) instance).setHandler((self, method, original, args) -> call(method, args));
        return type.cast(instance);
    }

    static Error unknown(Method method) {
        return CurrentTest.needs(method.getDeclaringClass().getSimpleName() + "." + method.getName());
    }

    private static Class<?> proxyClass(Class<?> type) {
        var factory = new ProxyFactory();
        if (type.isInterface()) {
            factory.setInterfaces(new Class<?>[] {type});
        } else {
            factory.setSuperclass(type);
        }
        // Scala's default arguments are methods too.
        factory.setFilter(m -> m.getDeclaringClass() != Object.class && !m.getName().contains("$default$"));
        return factory.createClass();
    }
}
