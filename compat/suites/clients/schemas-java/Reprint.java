import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.ProtoFileElement;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.TreeMap;

/**
 * Makes the requests of Connect's converter for each schema: fetch it by id, parse it, print it with fields before oneofs
 * and nested types, and look that text up. Usage: Reprint URL URL URL.
 */
public class Reprint {
    static final HttpClient HTTP = HttpClient.newHttpClient();
    static final String PROTO3 = "syntax = \"proto3\"; package shop; ";
    static final String EVENTS = PROTO3 + """
        message Events { repeated .shop.Events.LabelsEntry labels = 1;
          message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }
          message Paid { string order = 1; } message Refunded { string reason = 1; } }""";
    static String[] urls;
    static boolean failed;

    interface Check { void run() throws Exception; }

    public static void main(String[] args) throws Exception {
        urls = args;
        var files = new TreeMap<String, String>();
        files.put("a field after a oneof", PROTO3 + """
            message Point { fixed64 time = 3; oneof value { double as_double = 4; sfixed64 as_int = 6; } optional double sum = 5;
              reserved 1, 9 to 11; oneof origin { string host = 7; } uint32 flags = 8; }""");
        files.put("a map after a nested message", PROTO3 + """
            message Order { enum State { NEW = 0; } message Line { string sku = 1; } map<string, Line> lines = 1; State state = 2; }""");
        files.put("maps between nested messages", PROTO3 + """
            message Order { message A {} map<string, A> a = 1; message B {} map<int32, B> b = 2; message C {} }""");
        files.put("declared map entries", EVENTS);
        files.put("defaults and groups", """
            syntax = "proto2"; message Limit { optional group G = 4 { optional bool b = 1; } optional double most = 1 [default = 1000000];
              optional float least = 2 [default = -1e-9]; optional double none = 3 [default = inf]; extensions 100 to 199; }""");
        files.put("imports, options and services", PROTO3 + """
            import public "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto"; import "confluent/meta.proto";
            option java_package = "shop"; enum E { Z = 0; } service S { rpc Get(M) returns (stream M); }
            message M { google.protobuf.Any a = 1 [deprecated = true, json_name = "A", (confluent.field_meta) = { doc: "d", tags: ["a", "b"] }]; }""");
        files.forEach((name, text) -> step("a reprinted schema keeps its id: " + name, () -> {
            String subject = "/subjects/" + name.replaceAll("\\W", "-"), id = id(post(0, subject + "/versions", text));
            String printed = fetch(id).toSchema();
            for (String path : List.of(subject + "?normalize=false&deleted=true", subject + "/versions", subject + "-copy/versions")) {
                equal(id(post(2, path, printed)), id);
            }
        }));
        step("a deserializer counts the messages that the serializer counted", () -> {
            equal(nested(id(post(0, "/subjects/events/versions", EVENTS))), List.of("LabelsEntry", "Paid", "Refunded"));
            equal(nested(id(post(0, "/subjects/events/versions?normalize=true", EVENTS))), List.of("Paid", "Refunded"));
        });
        System.exit(failed ? 1 : 0);
    }

    static ProtoFileElement fetch(String id) throws Exception {
        return ProtoParser.Companion.parse(Location.get(""), send(HttpRequest.newBuilder(URI.create(urls[1] + "/schemas/ids/" + id + "/schema"))));
    }

    static List<String> nested(String id) throws Exception {
        return fetch(id).getTypes().get(0).getNestedTypes().stream().filter(t -> t instanceof MessageElement).map(t -> t.getName()).toList();
    }

    static String post(int broker, String path, String schema) throws Exception {
        String quoted = schema.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n");
        return send(HttpRequest.newBuilder(URI.create(urls[broker] + path)).header("Content-Type", "application/vnd.schemaregistry.v1+json")
            .POST(HttpRequest.BodyPublishers.ofString("{\"schemaType\":\"PROTOBUF\",\"schema\":\"" + quoted + "\"}")));
    }

    static String send(HttpRequest.Builder request) throws Exception {
        var response = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) throw new AssertionError(response.uri() + ": " + response.body());
        return response.body();
    }

    static String id(String response) { return response.replaceFirst("(?s).*?\"id\":(\\d+).*", "$1"); }

    static void equal(Object got, Object want) {
        if (!got.equals(want)) throw new AssertionError("got " + got + ", want " + want);
    }

    static void step(String name, Check check) {
        try {
            check.run();
            System.out.println("ok " + name);
        } catch (Exception | AssertionError e) {
            System.out.println("FAIL " + name + ": " + e.toString().replace('\n', ' '));
            failed = true;
        }
    }
}
