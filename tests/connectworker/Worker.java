/** Runs a worker of Kafka Connect in distributed mode, until standard input closes. Its argument is the file of properties. */
public class Worker {
    public static void main(String[] args) throws java.io.IOException {
        new Thread(() -> org.apache.kafka.connect.cli.ConnectDistributed.main(args)).start();
        try {
            System.in.transferTo(java.io.OutputStream.nullOutputStream());
        } finally {
            Runtime.getRuntime().halt(0);
        }
    }
}
