import java.time.Duration;
import java.util.*;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.*;

/** The drill's applications on the Java client. See ../doc.go. */
public class App {
  static final int KEYS = 60;
  static final Map<String, Object> TUNED = Map.of(
      "request.timeout.ms", 4000,
      "socket.connection.setup.timeout.ms", 2000,
      "socket.connection.setup.timeout.max.ms", 2000);

  final String name;
  final Map<String, Object> common = new HashMap<>();
  final BlockingQueue<Integer> due = new LinkedBlockingQueue<>();

  App(String brokers, String name) {
    this.name = name;
    common.put("bootstrap.servers", brokers);
    if (has("tuned")) common.putAll(TUNED);
  }

  boolean has(String option) {
    return name.contains("." + option);
  }

  Function<Duration, ConsumerRecords<String, String>> subscribe(String group) {
    var config = new HashMap<>(common);
    config.put("group.id", group);
    if (has("share")) {
      var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
      consumer.subscribe(List.of(name));
      return consumer::poll;
    }

    config.put("auto.offset.reset", "earliest");
    if (has("rack")) config.put("client.rack", "c");
    if (has("848")) config.put("group.protocol", "consumer");
    if (has("txn")) config.put("isolation.level", "read_committed");
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(has("view") ? name + ".out" : name));
    return consumer::poll;
  }

  void consume(String group) {
    var poll = subscribe(group);
    while (true) {
      try {
        poll.apply(Duration.ofSeconds(1)).forEach(record -> System.out.println(name + " read " + record.value()));
      } catch (KafkaException e) {
        System.err.println(name + ": " + e);
      }
    }
  }

  void produce(String transactionalId) {
    var config = new HashMap<>(common);
    if (has("txn")) config.put("transactional.id", transactionalId);

    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      if (has("txn")) producer.initTransactions();
      while (true) {
        var numbers = new ArrayList<>(List.of(due.take()));
        due.drainTo(numbers);
        if (has("txn")) {
          transact(producer, numbers);
        } else {
          numbers.forEach(n -> producer.send(record(n), (metadata, error) -> report(n, error)));
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  void transact(Producer<String, String> producer, List<Integer> numbers) {
    try {
      producer.beginTransaction();
      numbers.forEach(n -> producer.send(record(n)));
      producer.flush(); // On a busy machine, the client's sender thread can otherwise send EndTxn before the records.
      end(producer::commitTransaction);
      numbers.forEach(n -> report(n, null));
    } catch (KafkaException e) {
      numbers.forEach(n -> report(n, e));
      end(producer::abortTransaction);
    }
  }

  /** After a commit or an abort has timed out, the client allows only the same call. */
  void end(Runnable call) {
    while (true) {
      try {
        call.run();
        return;
      } catch (TimeoutException e) {
        System.err.println(name + ": " + e);
      }
    }
  }

  ProducerRecord<String, String> record(int n) {
    if (has("keyed")) return new ProducerRecord<>(name, Integer.toString(n % KEYS), Integer.toString(n));
    return new ProducerRecord<>(name, n % 3, null, Integer.toString(n));
  }

  void report(int n, Exception error) {
    System.out.println(error == null ? name + " sent " + n : name + " failed " + n + " " + error);
  }

  public static void main(String[] args) {
    var apps = new ArrayList<App>();
    for (String argument : List.of(args).subList(1, args.length)) {
      String[] fields = argument.split(",");
      var app = new App(args[0], fields[0]);
      if (!app.has("keyed")) new Thread(() -> app.consume(fields[1])).start();
      new Thread(() -> app.produce(fields[2])).start();
      apps.add(app);
    }

    var input = new Scanner(System.in);
    while (input.hasNextInt()) {
      int n = input.nextInt();
      apps.forEach(app -> app.due.add(n));
    }
    System.exit(0);
  }
}
