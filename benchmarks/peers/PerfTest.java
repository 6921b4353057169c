import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.SplittableRandom;
import java.util.zip.CRC32;

/** Runs one command for each line of standard input, and prints "done" after it. Ends when standard input closes. */
public class PerfTest {
    public static void main(String[] unused) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("digest")) {
                System.out.println(digest(Long.parseLong(words[1]), Integer.parseInt(words[2])));
            } else {
                org.apache.kafka.tools.ProducerPerformance.main(words);
            }
            System.out.println("done");
        }
    }

    /** The sum of the checksums of the tool's values, which are capital letters from a fixed seed. */
    static long digest(long records, int size) {
        SplittableRandom letters = new SplittableRandom(0);
        byte[] value = new byte[size];
        long sum = 0;
        for (long n = 0; n < records; n++) {
            for (int i = 0; i < size; i++) {
                value[i] = (byte) ('A' + letters.nextInt(26));
            }
            CRC32 checksum = new CRC32();
            checksum.update(value);
            sum += checksum.getValue();
        }
        return sum;
    }
}
