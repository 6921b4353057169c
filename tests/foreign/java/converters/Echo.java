import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.json.JsonConverter;

/** Reads each line of a file with Kafka's JsonConverter, and prints what that writes of it. */
public class Echo {
    public static void main(String[] args) throws Exception {
        JsonConverter converter = new JsonConverter();
        converter.configure(Map.of(), false);
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            SchemaAndValue read = converter.toConnectData("t", line.getBytes(StandardCharsets.UTF_8));
            System.out.print("echo ");
            System.out.write(converter.fromConnectData("t", read.schema(), read.value()));
            System.out.println();
        }
    }
}
