import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

/** Programs that know nothing of a move but their bootstrap address. Each runs until its standard input closes. */
public final class Application {
    private static final CountDownLatch CLOSED = new CountDownLatch(1);

    /** The arguments are: group or streams, the address, the name, the topic, and the group protocol or the state directory. */
    public static void main(String[] args) throws Exception {
        Thread watch = new Thread(() -> {
            try {
                System.in.transferTo(OutputStream.nullOutputStream());
            } catch (IOException e) {
                e.printStackTrace();
            }
            CLOSED.countDown();
        });
        watch.setDaemon(true);
        watch.start();
        Properties p = new Properties();
        p.put("bootstrap.servers", args[1]);
        if (args[0].equals("group")) {
            group(p, args[2], args[3], args[4]);
        } else {
            streams(p, args[2], args[3], args[4]);
        }
    }

    /** Prints the first word of each value. It fails if an offset is missing or out of range. */
    private static void group(Properties p, String name, String topic, String protocol) {
        p.put("group.id", name);
        p.put("group.protocol", protocol);
        p.put("auto.offset.reset", "none");
        p.put("isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (CLOSED.getCount() > 0) {
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofMillis(100))) {
                    System.out.println(r.value().split(" ")[0]);
                }
            }
            consumer.commitSync();
        }
    }

    /** Writes "VALUE COUNT" for each input to TOPIC-out, where COUNT numbers the inputs with the same last digit. */
    private static void streams(Properties p, String name, String topic, String stateDir) throws InterruptedException {
        p.put("application.id", name);
        p.put("state.dir", stateDir);
        p.put("processing.guarantee", "exactly_once_v2");
        p.put("statestore.cache.max.bytes", "0");
        p.put("session.timeout.ms", "10000"); // a closed application stays a member for so long
        p.put("default.key.serde", Serdes.StringSerde.class.getName());
        p.put("default.value.serde", Serdes.StringSerde.class.getName());
        StreamsBuilder b = new StreamsBuilder();
        b.stream(topic, Consumed.with(Serdes.String(), Serdes.String()))
            .mapValues(v -> v.split(" ")[0])
            .groupBy((k, v) -> v.substring(v.length() - 1), Grouped.with(Serdes.String(), Serdes.String()))
            .aggregate(() -> "none 0", (k, v, before) -> v + " " + (Long.parseLong(before.split(" ")[1]) + 1))
            .toStream().to(topic + "-out", Produced.with(Serdes.String(), Serdes.String()));
        try (KafkaStreams streams = new KafkaStreams(b.build(), p)) {
            streams.setUncaughtExceptionHandler(e -> {
                e.printStackTrace();
                Runtime.getRuntime().halt(1);
                return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
            });
            streams.start();
            CLOSED.await();
        }
    }
}
