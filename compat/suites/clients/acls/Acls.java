import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.TreeSet;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.AclCommand;

/**
 * Runs the kafka-acls commands of a transcript in one JVM and prints a new transcript, with sorted output.
 * Arguments: broker address, transcript, and the pause in milliseconds after each command.
 */
public class Acls {
  public static void main(String[] args) throws Exception {
    PrintStream transcript = System.out;
    Exit.setExitProcedure((status, message) -> transcript.println("exit status " + status));
    for (String command : Files.readAllLines(Path.of(args[1]))) {
      if (!command.startsWith("--")) {
        continue;
      }
      transcript.println(command);
      var output = new ByteArrayOutputStream();
      System.setOut(new PrintStream(output));
      AclCommand.main(("--bootstrap-server " + args[0] + " " + command).split(" "));
      var acls = new TreeSet<String>();
      String heading = "";
      for (String line : output.toString().split("\n")) {
        if (line.contains("ACLs for resource")) {
          heading = line;
        } else if (line.strip().startsWith("(principal=")) {
          acls.add((heading + line).replaceAll("ACLs for resource|ResourcePattern|`:?|\\w+=", "").replaceAll("\\s+", " ").strip());
        }
      }
      acls.forEach(transcript::println);
      Thread.sleep(Long.parseLong(args[2]));
    }
  }
}
