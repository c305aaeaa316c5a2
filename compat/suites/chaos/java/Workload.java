import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs plain applications on Kafka's Java client until standard input ends, and then reads what the topics hold.
 * The arguments are the bootstrap servers and a seed. {@link Events} describes the output.
 *
 * <p>Every timeout, retry and batch setting has its default. An application catches only these exceptions:
 *
 * <ul>
 *   <li>CommitFailedException and RebalanceInProgressException from commitSync, when the group rebalances;
 *   <li>CommitFailedException in a transaction with offsets, for the same reason, after which it aborts;
 *   <li>TransactionAbortedException for a record of a transaction that it has aborted.
 * </ul>
 *
 * <p>Any other exception fails the test. A real application must also expect a TimeoutException, or the end of its
 * transaction, if an outage outlasts a timeout. The shortest of those is 60 s, and no fault of the test lasts that long.
 */
public final class Workload {
    static final List<String> PROTOCOLS = List.of("classic", "consumer");
    /** Has many partitions, so that a new producer sends many first batches. */
    static final String WIDE = "wide";
    /** Stays empty. A member subscribes to it to give its partitions away. */
    static final String IDLE = "idle";
    static final Duration POLL = Duration.ofMillis(200);

    private static final Duration PATIENCE = Duration.ofMinutes(1);

    /** By partition: the offset after the last record that its group has received, or has copied in a transaction. */
    final Map<TopicPartition, Long> processed = new ConcurrentHashMap<>();
    final Stage writing = new Stage();
    final Stage reading = new Stage();

    private final String servers;
    private final Random seeds;
    private final AtomicInteger clients = new AtomicInteger();

    /** Applications that stop together. */
    static final class Stage {
        volatile boolean running = true;
        private final List<Thread> threads = new ArrayList<>();

        void stop() throws InterruptedException {
            running = false;
            await(() -> threads.stream().noneMatch(Thread::isAlive));
            threads.stream().filter(Thread::isAlive).forEach(Events::stuck);
        }
    }

    /** One life of an application's clients. */
    interface Life {
        void run(Random random) throws Exception;
    }

    private Workload(String servers, long seed) {
        this.servers = servers;
        this.seeds = new Random(seed);
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> Events.failed(thread.getName(), error));
        Workload workload = new Workload(args[0], Long.parseUnsignedLong(args[1]));
        try (Admin admin = Admin.create(workload.settings(Map.of()))) {
            workload.run(admin);
        }
        Events.print("finished", 0);
    }

    private void run(Admin admin) throws Exception {
        List<String> plain = topics("plain-%s");
        List<String> inputs = topics("input-%s");
        List<String> copies = topics("input-%s-copy");
        List<NewTopic> all = new ArrayList<>();
        for (List<String> names : List.of(plain, inputs, copies, List.of(WIDE, IDLE))) {
            names.forEach(name -> all.add(new NewTopic(name, width(name), (short) 3)));
        }
        admin.createTopics(all).all().get();

        startApplications(admin, plain, inputs, copies);
        if (!await(() -> processed.keySet().stream().map(TopicPartition::topic).distinct().count() == plain.size() + inputs.size())) {
            throw new IllegalStateException("before any fault, the groups have processed only " + processed);
        }
        Events.print("ready", 0);
        System.in.readAllBytes();

        writing.stop();
        Audit audit = new Audit(this, admin);
        Map<TopicPartition, Long> due = audit.readAll("", partitions(plain));
        due.putAll(audit.readAll("txn-", partitions(inputs)));
        audit.readAll("", partitions(List.of(WIDE)));
        if (!await(() -> due.keySet().stream().allMatch(p -> processed.getOrDefault(p, 0L) >= due.get(p)))) {
            Events.failed("groups", new IllegalStateException("they have processed " + processed + " of " + due));
        }

        reading.stop();
        audit.readAll("txn-", partitions(copies));
    }

    private void startApplications(Admin admin, List<String> plain, List<String> inputs, List<String> copies) {
        Producers producers = new Producers(this);
        Groups groups = new Groups(this);
        Transactions transactions = new Transactions(this);
        Audit audit = new Audit(this, admin);

        start(writing, "lasting producer", random -> producers.lasting(random, partitions(plain)));
        for (int i = 0; i < 4; i++) {
            start(writing, "brief producer", random -> producers.brief(random, partitions(List.of(WIDE))));
        }
        for (int i = 0; i < 6; i++) {
            start(writing, "brief classic member", random -> groups.brief(random, "classic"));
        }
        start(writing, "brief consumer member", random -> groups.brief(random, "consumer"));
        start(writing, "auditor", random -> audit.askOffsets(plain));
        start(reading, "committed reader", random -> audit.follow(partitions(inputs), partitions(copies)));

        for (String protocol : PROTOCOLS) {
            start(writing, "transactional producer", random -> transactions.write(random, "writer-" + protocol, partitions(inputs)));
            for (boolean roams : List.of(false, true)) {
                start(reading, protocol + " member", random -> groups.consume(random, protocol, "plain-" + protocol, roams));
                start(reading, protocol + " copier", random -> transactions.copy(random, protocol, "input-" + protocol, roams));
            }
        }
    }

    /** Runs one life after another. After a failure it starts the next too, so that the history can still be checked. */
    private void start(Stage stage, String name, Life life) {
        Random random = new Random(seeds.nextLong());
        Thread thread = new Thread(() -> {
            while (stage.running) {
                try {
                    life.run(random);
                } catch (Exception error) {
                    Events.failed(name, error);
                    pause(1000);
                }
            }
        }, name);
        thread.setDaemon(true);
        thread.start();
        stage.threads.add(thread);
    }

    /** Returns a number that no other client of the history has. */
    int newClient() {
        return clients.incrementAndGet();
    }

    KafkaProducer<String, String> producer(Map<String, String> own) {
        return new KafkaProducer<>(settings(own), new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumer(Map<String, String> own) {
        Map<String, Object> settings = settings(own);
        settings.put("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private Map<String, Object> settings(Map<String, String> own) {
        Map<String, Object> settings = new HashMap<>(own);
        settings.put("bootstrap.servers", servers);
        return settings;
    }

    private static List<String> topics(String format) {
        return PROTOCOLS.stream().map(format::formatted).toList();
    }

    private static int width(String topic) {
        return topic.equals(WIDE) ? 24 : 3;
    }

    static List<TopicPartition> partitions(List<String> topics) {
        List<TopicPartition> partitions = new ArrayList<>();
        for (String topic : topics) {
            for (int i = 0; i < width(topic); i++) {
                partitions.add(new TopicPartition(topic, i));
            }
        }
        return partitions;
    }

    /** Returns false if the condition does not come true within a minute. */
    static boolean await(BooleanSupplier condition) {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (!condition.getAsBoolean()) {
            if (System.nanoTime() - deadline > 0) {
                return false;
            }
            pause(10);
        }
        return true;
    }

    static void pause(long millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }
}
