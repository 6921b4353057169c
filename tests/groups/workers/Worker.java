import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The worker of ../doc.go with the Java client. */
public class Worker implements ConsumerRebalanceListener {
    static final Duration POLL = Duration.ofMillis(200);
    static final OutputStream EVENTS = new FileOutputStream(FileDescriptor.out);
    static final Properties properties = new Properties();
    static String name, topic;
    static volatile boolean running = true;

    public static void main(String[] args) throws Exception {
        name = args[0];
        topic = args[2];
        for (int i = 3; i < args.length; i++) {
            String[] property = args[i].split("=", 2);
            properties.put(property[0], property[1]);
        }
        Thread input = new Thread(() -> {
            try {
                System.in.transferTo(OutputStream.nullOutputStream());
            } catch (IOException closed) {
                // The same as the end of the input.
            }
            running = false;
        });
        input.setDaemon(true);
        input.start();
        switch (args[1]) {
            case "consume" -> consume();
            case "copy" -> copy();
            case "share" -> share();
            case "hold" -> hold(input);
            default -> throw new IllegalArgumentException(args[1]);
        }
    }

    static KafkaConsumer<String, String> consumer() {
        var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
        if (topic.startsWith("^")) {
            consumer.subscribe(new SubscriptionPattern(topic), new Worker());
        } else {
            consumer.subscribe(List.of(topic), new Worker());
        }
        return consumer;
    }

    static void consume() {
        try (var consumer = consumer()) {
            while (running) {
                consumer.poll(POLL).forEach(record -> report("read", record));
            }
        }
    }

    static void copy() throws InterruptedException {
        try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer()); var consumer = consumer()) {
            producer.initTransactions();
            while (running) {
                var records = consumer.poll(POLL);
                if (records.isEmpty()) {
                    continue;
                }
                producer.beginTransaction();
                try {
                    records.forEach(r -> producer.send(new ProducerRecord<>(topic + "-out", r.partition(), r.key(), r.value())));
                    producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                    Thread.sleep(POLL.toMillis()); // so that a kill is likely to hit an open transaction
                    producer.commitTransaction();
                    report("copied");
                } catch (KafkaException e) {
                    e.printStackTrace();
                    producer.abortTransaction(); // throws if the error was fatal
                    records.partitions().forEach(p -> consumer.seek(p, records.records(p).get(0).offset()));
                    report("aborted");
                }
            }
        }
    }

    static KafkaShareConsumer<String, String> shareConsumer() {
        var consumer = new KafkaShareConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    static void share() {
        boolean explicit = properties.containsKey("share.acknowledgement.mode");
        try (var consumer = shareConsumer()) {
            while (running) {
                var accepted = new ArrayList<ConsumerRecord<String, String>>();
                for (var record : consumer.poll(POLL)) {
                    report("acquired", record);
                    if (!explicit || outcome(record) == AcknowledgeType.ACCEPT) {
                        report("accepted", record);
                        accepted.add(record);
                    }
                    if (explicit) {
                        consumer.acknowledge(record, outcome(record));
                    }
                }
                consumer.commitSync().forEach((partition, error) -> error.ifPresentOrElse(System.err::println,
                        () -> accepted.stream().filter(r -> r.partition() == partition.partition()).forEach(r -> report("confirmed", r))));
            }
        }
    }

    static AcknowledgeType outcome(ConsumerRecord<String, String> record) {
        return switch (record.key()) {
            case "reject" -> AcknowledgeType.REJECT;
            case "release" -> AcknowledgeType.RELEASE;
            case "retry" -> record.deliveryCount().orElseThrow() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
        };
    }

    static void hold(Thread input) throws InterruptedException {
        try (var consumer = shareConsumer()) {
            var records = consumer.poll(POLL);
            while (running && records.isEmpty()) {
                records = consumer.poll(POLL);
            }
            records.forEach(record -> report("acquired", record));
            input.join();
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        report("assigned", partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        report("revoked", partitions);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        report("lost", partitions);
    }

    static void report(String kind, Collection<TopicPartition> partitions) {
        partitions.forEach(p -> report(kind + " " + p.topic() + " " + p.partition()));
    }

    static void report(String kind, ConsumerRecord<String, String> r) {
        report(kind + " " + r.topic() + " " + r.partition() + " " + r.offset() + " " + r.deliveryCount().orElse((short) 0));
    }

    static void report(String event) {
        try {
            EVENTS.write((name + " " + event + "\n").getBytes());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
