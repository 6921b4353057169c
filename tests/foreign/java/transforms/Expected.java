import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.security.MessageDigest;
import java.util.*;
import java.util.stream.Collectors;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.*;
import org.apache.kafka.connect.header.*;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/**
 * Prints what Kafka's own transforms make of records: a line for each chain of the file that the first argument names, and in it a
 * cell for each record of standard input. A cell is ! for an error, - for a record that is dropped, = for one that is as it was, and
 * else a hash of its description. With a second argument it is the description itself.
 */
@SuppressWarnings({"rawtypes", "unchecked"})
public class Expected {
    static final ObjectMapper JSON = new ObjectMapper();
    static final JsonConverter CONVERTER = new JsonConverter();

    public static void main(String[] args) throws Exception {
        TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
        Locale.setDefault(Locale.US);
        CONVERTER.configure(Map.of("schemas.enable", true, "replace.null.with.default", false), false);
        List<ConnectRecord> records = new ArrayList<>();
        List<String> before = new ArrayList<>();
        for (String line : new String(System.in.readAllBytes(), StandardCharsets.UTF_8).split("\n")) {
            records.add(record(JSON.readTree(line)));
            before.add(describe(records.get(records.size() - 1)));
        }
        PrintStream out = new PrintStream(new BufferedOutputStream(System.out), false, StandardCharsets.UTF_8);
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            if (line.isEmpty() || line.startsWith("#")) {
                continue;
            }
            List<java.util.function.UnaryOperator<ConnectRecord>> chain = new ArrayList<>();
            for (String link : line.split(" \\|\\| ")) {
                chain.add(link(link));
            }
            out.print(line);
            for (int i = 0; i < records.size(); i++) {
                String cell = outcome(chain, records.get(i));
                out.print("\t" + (cell.equals(before.get(i)) ? "=" : cell.length() == 1 || args.length > 1 ? cell : hash(cell)));
            }
            out.print("\n");
        }
        out.flush();
    }

    static String hash(String text) throws Exception {
        byte[] sum = MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8));
        return Base64.getEncoder().encodeToString(Arrays.copyOf(sum, 3));
    }

    /** Reads CLASS ; KEY=VALUE ; … The keys if and if.KEY are the class of a predicate and its settings. */
    static java.util.function.UnaryOperator<ConnectRecord> link(String text) throws Exception {
        String[] parts = text.split(" ; ");
        Map<String, String> own = new HashMap<>();
        Map<String, String> asked = new HashMap<>();
        for (int i = 1; i < parts.length; i++) {
            String[] pair = parts[i].split("=", 2);
            (pair[0].startsWith("if.") ? asked : own).put(pair[0].replaceFirst("^if\\.", ""), pair[1]);
        }
        Transformation transform = (Transformation) make(parts[0]);
        transform.configure(own);
        if (!own.containsKey("if")) {
            return transform::apply;
        }
        Predicate predicate = (Predicate) make("predicates." + own.get("if"));
        predicate.configure(asked);
        return r -> predicate.test(r) != own.containsKey("negate") ? transform.apply(r) : r;
    }

    static Object make(String name) throws Exception {
        return Class.forName(name.startsWith("io.") ? name : "org.apache.kafka.connect.transforms." + name).getConstructor().newInstance();
    }

    static String outcome(List<java.util.function.UnaryOperator<ConnectRecord>> chain, ConnectRecord r) {
        try {
            // Some transforms change the headers that they are given.
            r = r.newRecord(r.topic(), r.kafkaPartition(), r.keySchema(), r.key(), r.valueSchema(), r.value(), r.timestamp());
            for (int i = 0; i < chain.size() && r != null; i++) {
                r = chain.get(i).apply(r);
            }
            return r == null ? "-" : describe(r);
        } catch (RuntimeException e) {
            return "!";
        }
    }

    static ConnectRecord record(JsonNode n) throws Exception {
        SchemaAndValue key = CONVERTER.toConnectData("", JSON.writeValueAsBytes(n.get("key")));
        SchemaAndValue value = CONVERTER.toConnectData("", JSON.writeValueAsBytes(n.get("value")));
        Headers headers = new ConnectHeaders();
        n.get("headers").forEach(h -> headers.addString(h.get(0).asText(), h.get(1).textValue()));
        String topic = n.get("topic").asText();
        Long time = n.has("time") ? n.get("time").asLong() : null;
        Integer partition = n.has("partition") ? n.get("partition").asInt() : null;
        if (n.has("offset")) {
            return new SinkRecord(topic, partition, key.schema(), sorted(key.value()), value.schema(), sorted(value.value()),
                n.get("offset").asLong(), time, TimestampType.CREATE_TIME, headers);
        }
        return new SourceRecord(null, null, topic, partition, key.schema(), sorted(key.value()), value.schema(), sorted(value.value()),
            time, headers);
    }

    /** Gives maps the order that they have in the file, which the converter forgets. */
    static Object sorted(Object v) {
        if (v instanceof Map<?, ?> map) {
            Map out = new TreeMap();
            map.forEach((key, value) -> out.put(key, sorted(value)));
            return out;
        } else if (v instanceof List list) {
            list.replaceAll(Expected::sorted);
        } else if (v instanceof Struct struct) {
            struct.schema().fields().forEach(f -> struct.put(f, sorted(struct.getWithoutDefault(f.name()))));
        }
        return v;
    }

    static String describe(ConnectRecord<?> r) {
        StringBuilder b = new StringBuilder(r.topic() + " " + side(r.keySchema(), r.key()) + " " + side(r.valueSchema(), r.value()));
        for (Header h : r.headers()) {
            byte[] bytes = new SimpleHeaderConverter().fromConnectHeader("", h.key(), h.schema(), h.value());
            b.append(" " + h.key() + "=" + value(null, bytes == null ? null : new String(bytes, StandardCharsets.UTF_8)));
        }
        return b.toString().replace("\n", "\\n").replace("\t", "\\t");
    }

    /** A null is null in a topic, whatever its schema. What does not fit its schema is an error, as it is in a converter. */
    static String side(Schema s, Object v) {
        if (v != null && s != null) {
            ConnectSchema.validateValue(s, v);
        }
        return v == null ? "null" : schema(s) + value(s, v);
    }

    static String schema(Schema s) {
        if (s == null) {
            return "";
        }
        String inner = switch (s.type()) {
            case STRUCT -> s.fields().stream().map(f -> f.name() + ":" + schema(f.schema())).collect(Collectors.joining());
            case MAP -> schema(s.keySchema()) + schema(s.valueSchema());
            case ARRAY -> schema(s.valueSchema());
            default -> "";
        };
        Map<String, String> parameters = new TreeMap<>(s.parameters() == null ? Map.of() : s.parameters());
        return "<" + String.join(" ", s.type().getName(), "" + s.isOptional(), Objects.toString(s.name(), ""),
            Objects.toString(s.version(), "0"), Objects.toString(s.doc(), ""), value(null, parameters), value(s, s.defaultValue()), inner) + ">";
    }

    static String value(Schema s, Object v) {
        List<String> parts = new ArrayList<>();
        Schema element = s != null && (v instanceof List || v instanceof Map) ? s.valueSchema() : null;
        if (v instanceof Struct struct) {
            struct.schema().fields().forEach(f -> parts.add(f.name() + "=" + value(f.schema(), struct.getWithoutDefault(f.name()))));
            return "(" + String.join(",", parts) + ")";
        } else if (v instanceof Map<?, ?> map) {
            map.forEach((key, value) -> parts.add(value(null, key) + "=" + value(element, value)));
            parts.sort(Comparator.comparing((String p) -> p.getBytes(StandardCharsets.UTF_8), Arrays::compareUnsigned));
            return "{" + String.join(",", parts) + "}";
        } else if (v instanceof List<?> list) {
            list.forEach(e -> parts.add(value(element, e)));
            return "[" + String.join(",", parts) + "]";
        }
        return scalar(s, v instanceof ByteBuffer bytes ? bytes.array() : v);
    }

    static String scalar(Schema s, Object v) {
        if (v instanceof BigDecimal d) { // MaskField makes a zero without the scale of its schema, which Kafka's converters then refuse
            return "decimal:" + (s == null ? d : d.setScale(Integer.parseInt(s.parameters().get("scale")))).toPlainString();
        }
        return v == null ? "null"
            : v instanceof String text ? "\"" + text + "\""
            : v instanceof Float f ? "float32:" + Integer.toHexString(Float.floatToIntBits(f))
            : v instanceof Double d ? "float64:" + Long.toHexString(Double.doubleToLongBits(d))
            : v instanceof byte[] bytes ? "bytes:" + HexFormat.of().formatHex(bytes)
            : v instanceof java.util.Date date ? "time:" + date.getTime()
            : v instanceof Boolean ? v.toString()
            : ConnectSchema.schemaType(v.getClass()).getName() + ":" + v;
    }
}
