package harness;

import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.NotFoundException;
import javassist.bytecode.ConstPool;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/**
 * Changes compiled classes with Javassist. An edit that matches nothing is an error, so a new version of Kafka cannot
 * silently disable one. Method names are regular expressions, and code is in Javassist's dialect of Java.
 */
final class ClassEditor {
    private final ClassPool pool = ClassPool.getDefault();
    private final Set<CtClass> changed = new HashSet<>();

    boolean has(String type) {
        return pool.getOrNull(type) != null;
    }

    /** Returns the first name that this version of Kafka has. */
    String either(String type, String otherwise) {
        return has(type) ? type : otherwise;
    }

    CtClass edit(String type) throws NotFoundException {
        CtClass found = pool.get(type);
        changed.add(found);
        return found;
    }

    void before(String type, String methods, String code) throws Exception {
        for (CtMethod method : methods(type, methods)) {
            method.insertBefore(code);
        }
    }

    void after(String type, String methods, String code) throws Exception {
        for (CtMethod method : methods(type, methods)) {
            method.insertAfter(code);
        }
    }

    void replaceBody(String type, String methods, String code) throws Exception {
        for (CtMethod method : methods(type, methods)) {
            method.setBody(code);
        }
    }

    /** Replaces the calls in a class whose target, written as "package.Class.method", matches. */
    void replaceCalls(String type, String targets, String code) throws Exception {
        var count = new AtomicInteger();
        edit(type).instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if ((call.getClassName() + "." + call.getMethodName()).matches(targets)) {
                    call.replace(code);
                    count.incrementAndGet();
                }
            }
        });
        require(count.get() > 0, type, targets);
    }

    /** Replaces string literals. Javassist has no public way to change an entry of the constant pool. */
    void replaceStrings(String type, Map<String, String> replacements) throws Exception {
        ConstPool constants = edit(type).getClassFile().getConstPool();
        Method getItem = ConstPool.class.getDeclaredMethod("getItem", int.class);
        getItem.setAccessible(true);
        int size = constants.getSize();
        int count = 0;

        for (int i = 1; i < size; i++) {
            boolean isString = constants.getTag(i) == ConstPool.CONST_String;
            if (!isString || !replacements.containsKey(constants.getStringInfo(i))) {
                continue;
            }
            Object item = getItem.invoke(constants, i);
            Field text = item.getClass().getDeclaredField("string");
            text.setAccessible(true);
            text.setInt(item, constants.addUtf8Info(replacements.get(constants.getStringInfo(i))));
            count++;
        }

        require(count > 0, type, replacements.keySet().toString());
    }

    void write(String directory) throws Exception {
        for (CtClass type : changed) {
            type.writeFile(directory);
        }
    }

    private List<CtMethod> methods(String type, String names) throws NotFoundException {
        List<CtMethod> found = Arrays.stream(edit(type).getDeclaredMethods())
            .filter(method -> method.getName().matches(names))
            .toList();
        require(!found.isEmpty(), type, names);
        return found;
    }

    private static void require(boolean found, String type, String what) throws NotFoundException {
        if (!found) {
            throw new NotFoundException(what + " in " + type);
        }
    }
}
