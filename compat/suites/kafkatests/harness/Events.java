package harness;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.stream.Collectors;
import org.apache.kafka.common.utils.Utils;

/**
 * Writes to the driver. Events share the standard output with the logs of clients and brokers, so that a transcript has
 * them all in order. Tests may replace System.out, so this class has a stream of its own.
 */
final class Events {
    private static final OutputStream OUTPUT = new FileOutputStream(FileDescriptor.out);

    /** A pipe keeps a write of up to 4,096 bytes whole. */
    private static final int MAX_FIELD_LENGTH = 400;

    private Events() {}

    static void send(String... fields) {
        String line = Arrays.stream(fields).map(Events::field).collect(Collectors.joining("\t"));
        log("\n@@\t" + line);
    }

    static void log(String text) {
        try {
            OUTPUT.write((text + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException driverIsGone) {
            Runtime.getRuntime().halt(1);
        }
    }

    static void log(Throwable failure) {
        log(Utils.stackTrace(failure));
    }

    private static String field(String text) {
        String start = text.substring(0, Math.min(text.length(), MAX_FIELD_LENGTH));
        return start.replaceAll("[\\s\\p{C}]+", " ");
    }
}
