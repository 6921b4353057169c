import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import org.apache.kafka.common.utils.Exit;

/**
 * Runs what kafka-acls.sh and kafka-configs.sh run, many times in one JVM. A line of the standard input is "acls" or "configs" and
 * the arguments, with tabs between them. What the tool prints is followed by the line "exit STATUS".
 */
public final class Tools {
    static final class Ended extends Error {
        final int status;

        Ended(int status) {
            this.status = status;
        }
    }

    public static void main(String[] none) throws Exception {
        System.setErr(System.out);
        Exit.setExitProcedure((status, message) -> {
            throw new Ended(status);
        });
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split("\t");
            String[] args = Arrays.copyOfRange(words, 1, words.length);
            int status = 0;
            try {
                if (words[0].equals("acls")) {
                    kafka.admin.AclCommand.main(args);
                } else {
                    kafka.admin.ConfigCommand.main(args);
                }
            } catch (Ended e) {
                status = e.status;
            }
            System.out.println("\nexit " + status);
        }
    }
}
