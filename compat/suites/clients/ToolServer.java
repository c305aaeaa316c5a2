import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.PrintStream;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs the main classes of Kafka's tools one after another in one JVM, which saves a JVM start per command.
 *
 * <p>Standard input is the named pipe $TOOL_SERVER.
 * Each line names a directory. Its file "args" holds a class and its arguments, each followed by
 * NUL. The server writes the files "out" and "err", and then the exit status to the named pipe "status".
 */
public final class ToolServer {
  private static final int TIMEOUT_SECONDS = 55;
  private static final int TIMEOUT_STATUS = 124;
  private static final ByteArrayOutputStream OUT = new ByteArrayOutputStream();
  private static final ByteArrayOutputStream ERR = new ByteArrayOutputStream();

  private ToolServer() {}

  public static void main(String[] ignored) throws IOException {
    // Some tools call System.exit on a usage error. Without the pipe, later commands start their own JVM.
    new File(System.getenv("TOOL_SERVER")).deleteOnExit();
    System.setOut(new PrintStream(OUT, true));
    System.setErr(new PrintStream(ERR, true));
    Scanner requests = new Scanner(System.in);
    while (requests.hasNextLine()) {
      Path call = Path.of(requests.nextLine());
      String[] words = Files.readString(call.resolve("args")).split("\0", -1);
      OUT.reset();
      ERR.reset();
      Thread onExit = new Thread(() -> respond(call, 1));
      Runtime.getRuntime().addShutdownHook(onExit);
      respond(call, run(words[0], Arrays.copyOfRange(words, 1, words.length - 1)));
      Runtime.getRuntime().removeShutdownHook(onExit);
    }
  }

  private static void respond(Path call, int status) {
    // Opening a pipe for reading too does not block if the caller has gone.
    try (RandomAccessFile pipe = new RandomAccessFile(call.resolve("status").toFile(), "rw")) {
      Files.write(call.resolve("out"), OUT.toByteArray());
      Files.write(call.resolve("err"), ERR.toByteArray());
      pipe.writeBytes(status + "\n");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static int run(String mainClass, String[] args) {
    CompletableFuture<Integer> status = new CompletableFuture<>();
    Exit.setExitProcedure((code, message) -> {
      status.complete(code);
      while (true) {
        LockSupport.park(); // exit must not return, and a tool could catch an exception
      }
    });
    Thread tool = new Thread(() -> {
      try {
        Class.forName(mainClass).getMethod("main", String[].class).invoke(null, (Object) args);
        status.complete(0);
      } catch (ReflectiveOperationException e) {
        e.printStackTrace();
        status.complete(1);
      }
    });
    tool.setDaemon(true);
    tool.start();
    return status.completeOnTimeout(TIMEOUT_STATUS, TIMEOUT_SECONDS, TimeUnit.SECONDS).join();
  }
}
