import java.io.OutputStream;
import java.util.Arrays;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** The word count in Kafka Streams. Its arguments are properties, KEY=VALUE. It runs until its standard input closes. */
public class Words {
    public static void main(String[] args) throws Exception {
        Properties p = new Properties();
        for (String arg : args) {
            String[] pair = arg.split("=", 2);
            p.put(pair[0], pair[1]);
        }
        String app = p.getProperty("application.id");
        StreamsBuilder b = new StreamsBuilder();
        b.stream(app + "-lines", Consumed.with(Serdes.String(), Serdes.String()))
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.with("words", Serdes.String(), Serdes.String()))
            .count(Materialized.as("seen"))
            .toStream().to(app + "-counts", Produced.with(Serdes.String(), Serdes.Long()));
        try (KafkaStreams streams = new KafkaStreams(b.build(), p)) {
            streams.setStateListener((now, before) -> {
                if (now == KafkaStreams.State.ERROR) {
                    Runtime.getRuntime().halt(1);
                }
            });
            streams.start();
            System.in.transferTo(OutputStream.nullOutputStream());
        }
    }
}
