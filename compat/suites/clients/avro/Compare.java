import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** For each line "reader TAB writer", prints both schemas and whether the reader can read the writer's data. */
public class Compare {
    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
        for (String line; (line = in.readLine()) != null; ) {
            String[] texts = line.split("\t");
            try {
                Schema reader = new Schema.Parser().parse(texts[0]);
                Schema writer = new Schema.Parser().parse(texts[1]);
                out.println(reader + "\t" + writer + "\t" + SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType());
            } catch (RuntimeException e) {
                out.println(e.toString().replace('\n', ' '));
            }
        }
        out.flush();
    }
}
