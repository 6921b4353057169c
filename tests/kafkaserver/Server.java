import java.io.OutputStream;

/** Formats a new folder and runs Kafka on it, until standard input closes. Its argument is the file of properties. */
public class Server {
    public static void main(String[] args) {
        Thread watch = new Thread(() -> {
            try {
                System.in.transferTo(OutputStream.nullOutputStream());
            } catch (java.io.IOException closed) {
                // The same as its end.
            }
            Runtime.getRuntime().halt(0);
        });
        watch.setDaemon(true);
        watch.start();
        String id = System.getProperty("cluster.id", org.apache.kafka.common.Uuid.randomUuid().toString());
        String[] format = {"format", "--cluster-id", id, "--config", args[0]};
        int status = new java.io.File("data").exists() ? 0 : kafka.tools.StorageTool.execute(format, System.out);
        if (status != 0) {
            System.exit(status);
        }
        kafka.Kafka.main(args);
    }
}
