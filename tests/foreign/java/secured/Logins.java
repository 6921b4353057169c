import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client of Kafka at a door with TLS and logins; secured_test.go says what its arguments and lines mean. */
public record Logins(String address, String ca, String cert, String key, String user, String password) {
    public static void main(String[] a) throws Exception {
        new Logins(a[0], a[1], a[2], a[3], a[4], a[5]).play();
    }

    void play() throws Exception {
        for (String way : List.of("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "certificate")) {
            work(way);
            if (!way.equals("certificate")) {
                refused("wrong " + way, () -> topics(settings(way, "not-" + password), 60_000));
            }
        }
        refused("denied", () -> write(settings("PLAIN", password), "vault", "x"));
        Properties plain = new Properties();
        plain.put("bootstrap.servers", address);
        refused("plaintext", () -> topics(plain, 500));
    }

    Properties settings(String way, String secret) throws Exception {
        Properties p = new Properties();
        p.put("bootstrap.servers", address);
        p.put("ssl.truststore.type", "PEM");
        p.put("ssl.truststore.location", ca);
        if (way.equals("certificate")) {
            p.put("security.protocol", "SSL");
            p.put("ssl.keystore.type", "PEM");
            p.put("ssl.keystore.certificate.chain", Files.readString(Path.of(cert)));
            p.put("ssl.keystore.key", Files.readString(Path.of(key)));
            return p;
        }
        p.put("security.protocol", "SASL_SSL");
        p.put("sasl.mechanism", way);
        p.put("sasl.jaas.config", "org.apache.kafka.common.security.%s required username=\"%s\" password=\"%s\";"
            .formatted(way.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule", user, secret));
        return p;
    }

    void work(String way) throws Exception {
        String name = user + "." + way;
        Properties p = settings(way, password);
        try (Admin admin = Admin.create(p)) {
            admin.createTopics(List.of(new NewTopic(name, Optional.of(1), Optional.empty()))).all().get();
        }
        write(p, name, way);
        p.put("group.id", name);
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        p.put("fetch.max.wait.ms", "20");
        try (var c = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            c.subscribe(List.of(name));
            ConsumerRecords<String, String> got = ConsumerRecords.empty();
            while (got.isEmpty()) {
                got = c.poll(Duration.ofMillis(100));
            }
            c.commitSync();
            System.out.println("ok " + got.iterator().next().value());
        }
    }

    static Object write(Properties p, String topic, String value) throws Exception {
        try (var w = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            return w.send(new ProducerRecord<>(topic, value)).get();
        }
    }

    static Object topics(Properties p, int millis) throws Exception {
        try (Admin admin = Admin.create(p)) {
            return admin.listTopics(new ListTopicsOptions().timeoutMs(millis)).names().get();
        }
    }

    static void refused(String what, Callable<Object> step) throws Exception {
        try {
            step.call();
        } catch (ExecutionException e) {
            System.out.println(what + " " + e.getCause());
        }
    }
}
