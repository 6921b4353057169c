import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Map;

/**
 * Runs what Kafka's scripts run, many times in one JVM. A line of the standard input is NAME for kafka-NAME.sh and the arguments, with tabs
 * between them. What the tool prints is followed by the line "exit STATUS".
 */
public final class Tools {
    static final Map<String, String> CLASSES = Map.of(
        "acls", "kafka.admin.AclCommand",
        "configs", "kafka.admin.ConfigCommand",
        "reassign-partitions", "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
        "leader-election", "org.apache.kafka.tools.LeaderElectionCommand",
        "transactions", "org.apache.kafka.tools.TransactionsCommand");

    static final class Ended extends Error {
        final int status;

        Ended(int status) {
            this.status = status;
        }
    }

    /** Has a tool throw Ended where it would end the JVM. The class for that is in another package since Kafka 4.4. */
    static void catchExit() throws Exception {
        String name = "org.apache.kafka.common.utils.Exit";
        if (ClassLoader.getSystemResource(name.replace('.', '/') + ".class") == null) {
            name = "org.apache.kafka.common.utils.internals.Exit";
        }
        Class<?> procedure = Class.forName(name + "$Procedure");
        Object throwing = Proxy.newProxyInstance(procedure.getClassLoader(), new Class<?>[] {procedure}, (self, method, args) -> {
            throw new Ended((Integer) args[0]);
        });
        Class.forName(name).getMethod("setExitProcedure", procedure).invoke(null, throwing);
    }

    public static void main(String[] none) throws Exception {
        System.setErr(System.out);
        catchExit();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split("\t");
            String[] args = Arrays.copyOfRange(words, 1, words.length);
            int status = 0;
            try {
                Class.forName(CLASSES.get(words[0])).getMethod("main", String[].class).invoke(null, (Object) args);
            } catch (InvocationTargetException e) {
                if (!(e.getCause() instanceof Ended)) {
                    throw e;
                }
                status = ((Ended) e.getCause()).status;
            }
            System.out.println("\nexit " + status);
        }
    }
}
