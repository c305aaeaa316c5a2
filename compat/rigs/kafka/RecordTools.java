import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.utils.internals.Exit;

/** Runs the commands of one transcript on Kafka's tools, in one JVM, and rewrites their results. See record-tools. */
public class RecordTools {
    static final Map<String, String> TOOLS = Map.of(
        "kafka-acls", "AclCommand",
        "kafka-broker-api-versions", "BrokerApiVersionsCommand",
        "kafka-cluster", "ClusterTool",
        "kafka-configs", "ConfigCommand",
        "kafka-console-consumer", "consumer.ConsoleConsumer",
        "kafka-console-producer", "ConsoleProducer",
        "kafka-consumer-groups", "consumer.group.ConsumerGroupCommand",
        "kafka-get-offsets", "GetOffsetShell",
        "kafka-metadata-quorum", "MetadataQuorumCommand",
        "kafka-topics", "TopicCommand");
    static final Pattern WORD = Pattern.compile("'([^']*)'|(\\S+)");
    static final PrintStream CONSOLE = System.err;

    static int port;
    static Path directory;
    static Integer status;
    static final List<Runnable> HOOKS = new ArrayList<>();

    public static void main(String[] args) throws Exception {
        Path file = Path.of(args[0]);
        directory = file.toAbsolutePath().getParent();
        port = Integer.parseInt(args[1]);
        Exit.setShutdownHookAdder((name, hook) -> HOOKS.add(hook));
        Exit.setExitProcedure((code, message) -> {
            status = status == null ? code : status;
            throw new ThreadDeath();
        });

        List<String> cases = new ArrayList<>();
        for (String block : Files.readString(file).strip().split("\n\n")) {
            cases.add(record(new ArrayList<>(block.lines().filter(line -> !line.matches("(>|exit |waits).*")).toList())));
        }
        Files.writeString(file, String.join("\n\n", cases) + "\n");
        Runtime.getRuntime().halt(0);
    }

    static List<String> tagged(List<String> lines, String tag) {
        return lines.stream().filter(line -> line.startsWith(tag)).map(line -> line.substring(Math.min(2, line.length()))).toList();
    }

    static String record(List<String> lines) throws Exception {
        if (tagged(lines, "$").isEmpty()) {
            return String.join("\n", lines);
        }
        String command = tagged(lines, "$").get(0);
        if (command.contains("LATE")) {
            new Thread(RecordTools::forwardLate).start();
        }

        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        String input = tagged(lines, "<").stream().map(line -> line + "\n").reduce("", String::concat);
        System.setIn(new ByteArrayInputStream(input.getBytes(StandardCharsets.UTF_8)));
        System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
        long began = System.nanoTime();
        run(command);
        long seconds = (System.nanoTime() - began) / 1_000_000_000;

        String stdout = mask(out.toString(StandardCharsets.UTF_8));
        String stderr = mask(err.toString(StandardCharsets.UTF_8));
        CONSOLE.printf("$ %s%n%s--- stderr%n%s--- exit %d after %d s%n", command, stdout, stderr, status, seconds);
        check(tagged(lines, "="), stdout);
        check(tagged(lines, "!"), stderr);
        if (tagged(lines, "=").isEmpty()) {
            stdout.lines().filter(line -> !line.contains(" deprecated and will be removed "))
                .forEach(line -> lines.add(line.isBlank() ? ">" : "> " + line.stripTrailing()));
        }
        if (seconds >= 25) {
            lines.add("waits");
        }
        lines.add("exit " + status);
        return String.join("\n", lines);
    }

    static void run(String command) throws Exception {
        List<String> words = new ArrayList<>();
        for (Matcher m = WORD.matcher(command); m.find(); ) {
            words.add((m.group(1) != null ? m.group(1) : m.group(2))
                .replace("BROKER", "127.0.0.1:" + port).replace("SECURED", "127.0.0.1:" + (port + 2))
                .replace("LATE", "127.0.0.1:" + (port + 3)).replace("NOBODY", "127.0.0.1:" + (port + 4))
                .replace("PORT", "" + port).replace("FILES", directory.toString()));
        }

        status = null;
        Class<?> tool = Class.forName("org.apache.kafka.tools." + TOOLS.get(words.remove(0)));
        try {
            tool.getMethod("main", String[].class).invoke(null, (Object) words.toArray(String[]::new));
            status = status == null ? 0 : status;
        } catch (InvocationTargetException e) {
            if (status == null) { // The JVM prints an uncaught exception, and exits with 1.
                e.getCause().printStackTrace();
                status = 1;
            }
        }
        HOOKS.forEach(Runnable::run);
        HOOKS.clear();
    }

    static void check(List<String> patterns, String text) {
        for (String pattern : patterns) {
            if (!Pattern.compile(pattern, Pattern.MULTILINE).matcher(text).find()) {
                CONSOLE.println("MISMATCH: " + pattern);
            }
        }
    }

    static String mask(String text) {
        return text.replace("127.0.0.1:" + port, "BROKER").replaceAll("(TopicId|Cluster ?I[Dd]):(\\s+)[\\w-]{22}", "$1:$2ID");
    }

    /** Stands in for a broker that starts five seconds after the tool. */
    static void forwardLate() {
        try {
            Thread.sleep(5000);
            ServerSocket listener = new ServerSocket(port + 3, 10, InetAddress.getLoopbackAddress());
            while (true) {
                Socket client = listener.accept();
                Socket broker = new Socket(InetAddress.getLoopbackAddress(), port);
                new Thread(() -> copy(client, broker)).start();
                new Thread(() -> copy(broker, client)).start();
            }
        } catch (IOException | InterruptedException e) {
            e.printStackTrace(CONSOLE);
        }
    }

    static void copy(Socket from, Socket to) {
        try (from; to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException closed) {
            // The other direction has ended.
        }
    }
}
