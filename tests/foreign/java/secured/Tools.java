import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Map;

/**
 * Runs what Kafka's scripts run, many times in one JVM. A line of the standard input is NAME for kafka-NAME.sh and the arguments, with tabs
 * between them. What the tool prints is followed by the line "exit STATUS".
 */
public final class Tools {
    static final Map<String, String> CLASSES = Map.ofEntries(
        Map.entry("acls", "AclCommand"),
        Map.entry("client-metrics", "ClientMetricsCommand"),
        Map.entry("cluster", "ClusterTool"),
        Map.entry("configs", "ConfigCommand"),
        Map.entry("consumer-groups", "consumer.group.ConsumerGroupCommand"),
        Map.entry("features", "FeatureCommand"),
        Map.entry("get-offsets", "GetOffsetShell"),
        Map.entry("groups", "GroupsCommand"),
        Map.entry("leader-election", "LeaderElectionCommand"),
        Map.entry("reassign-partitions", "reassign.ReassignPartitionsCommand"),
        Map.entry("share-groups", "consumer.group.ShareGroupCommand"),
        Map.entry("topics", "TopicCommand"),
        Map.entry("transactions", "TransactionsCommand"));

    /** Finds a tool in the package of Kafka 4, or in that of Kafka 3. */
    static Class<?> tool(String name) throws ClassNotFoundException {
        try {
            return Class.forName("org.apache.kafka.tools." + CLASSES.get(name));
        } catch (ClassNotFoundException e) {
            return Class.forName("kafka.admin." + CLASSES.get(name));
        }
    }

    static final class Ended extends Error {}

    /** The status of the running tool's first exit. Some tools catch Ended, print it, and exit again. */
    static Integer status;

    /** Has a tool throw Ended where it would end the JVM. The class for that is in another package since Kafka 4.4. */
    static void catchExit() throws Exception {
        String name = "org.apache.kafka.common.utils.Exit";
        if (ClassLoader.getSystemResource(name.replace('.', '/') + ".class") == null) {
            name = "org.apache.kafka.common.utils.internals.Exit";
        }
        Class<?> procedure = Class.forName(name + "$Procedure");
        Object throwing = Proxy.newProxyInstance(procedure.getClassLoader(), new Class<?>[] {procedure}, (self, method, args) -> {
            status = status == null ? (Integer) args[0] : status;
            printTo(new PrintStream(OutputStream.nullOutputStream()));
            throw new Ended();
        });
        Class.forName(name).getMethod("setExitProcedure", procedure).invoke(null, throwing);
    }

    static void printTo(PrintStream out) {
        System.setOut(out);
        System.setErr(out);
    }

    public static void main(String[] none) throws Exception {
        PrintStream out = System.out;
        catchExit();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split("\t");
            String[] args = Arrays.copyOfRange(words, 1, words.length);
            status = null;
            printTo(out);
            try {
                tool(words[0]).getMethod("main", String[].class).invoke(null, (Object) args);
            } catch (InvocationTargetException e) {
                if (!(e.getCause() instanceof Ended)) {
                    throw e;
                }
            }
            out.println("\nexit " + (status == null ? 0 : status));
        }
    }
}
