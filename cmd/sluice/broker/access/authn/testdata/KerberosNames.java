import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/** Reads a line of principals, and then lines of rules. Appends Kafka's name for each principal to the rules. */
public class KerberosNames {
    public static void main(String[] args) throws Exception {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        String[] principals = in.readLine().split("\t");
        out.println(String.join("\t", principals));
        in.lines().forEach(rules -> out.println(rules + names(rules, principals)));
    }

    private static String names(String rules, String[] principals) {
        KerberosShortNamer namer;
        try {
            namer = KerberosShortNamer.fromUnparsedRules("A.TEST", List.of(rules.split(",")));
        } catch (IllegalArgumentException e) {
            return "\tinvalid";
        }

        var names = new StringBuilder();
        for (String principal : principals) {
            names.append("\t");
            try {
                names.append(namer.shortName(KerberosName.parse(principal)));
            } catch (Exception e) {
                names.append("!");
            }
        }
        return names.toString();
    }
}
