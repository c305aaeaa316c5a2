import java.time.Instant;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * Prints the history, one event on a line: kind, client, topic, partition, offset and value. java_history.go reads it.
 * The line's number is the event's time, so a call is printed before it begins, and its result after it has ended.
 */
final class Events {
    private static final TopicPartition NOWHERE = new TopicPartition("-", 0);

    private Events() {}

    static void print(String kind, int client, TopicPartition at, long offset, String value) {
        System.out.println(kind + " " + client + " " + at.topic() + " " + at.partition() + " " + offset + " " + value);
    }

    static void print(String kind, int client, TopicPartition at, long offset) {
        print(kind, client, at, offset, "-");
    }

    static void print(String kind, int client) {
        print(kind, client, NOWHERE, 0);
    }

    static void print(String kind, int client, ConsumerRecord<String, String> record) {
        print(kind, client, new TopicPartition(record.topic(), record.partition()), record.offset(), record.value());
    }

    /** Reports what would have ended an application. The stack trace goes to the clients' log. */
    static void failed(String application, Throwable error) {
        StringBuilder text = new StringBuilder(Instant.now() + " " + application);
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            text.append(": ").append(cause);
        }
        print("failed", 0, NOWHERE, 0, text.toString().replace('\n', ' '));
        error.printStackTrace();
    }

    static void stuck(Thread thread) {
        Exception error = new IllegalStateException("it is still blocked a minute after the last fault");
        error.setStackTrace(thread.getStackTrace());
        failed(thread.getName(), error);
    }
}
