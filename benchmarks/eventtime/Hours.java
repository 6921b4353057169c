import java.io.OutputStream;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;

/** Counts visits by page and hour in Kafka Streams. Its arguments are properties, KEY=VALUE. It runs until its standard input closes. */
public class Hours {
    public static void main(String[] args) throws Exception {
        Properties p = new Properties();
        for (String arg : args) {
            String[] pair = arg.split("=", 2);
            p.put(pair[0], pair[1]);
        }
        StreamsBuilder b = new StreamsBuilder();
        b.stream("visits", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, page) -> page, Grouped.with("pages", Serdes.String(), Serdes.String()))
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofHours(1), Duration.ofMinutes(1)))
            .count()
            .toStream().map((w, n) -> KeyValue.pair(w.key() + w.window().start(), n.toString()))
            .to(p.getProperty("application.id") + "-counts", Produced.with(Serdes.String(), Serdes.String()));
        try (KafkaStreams streams = new KafkaStreams(b.build(), p)) {
            streams.start();
            System.in.transferTo(OutputStream.nullOutputStream());
        }
    }
}
