import java.nio.file.Path;
import java.util.List;
import org.opensearch.common.settings.Settings;
import org.opensearch.env.Environment;
import org.opensearch.node.Node;
import org.opensearch.transport.Netty4Plugin;

/** One node of OpenSearch on loopback, until its standard input ends. Arguments: its folder, the port of HTTP, that of its transport. */
public class Server extends Node {
    Server(Settings settings, Path home) {
        super(new Environment(settings, home), List.of(Netty4Plugin.class), true);
    }

    public static void main(String[] args) throws Exception {
        new Server(Settings.builder()
            .put("path.home", args[0]).put("node.name", "test").put("discovery.type", "single-node")
            .put("network.host", "127.0.0.1").put("http.port", args[1]).put("transport.port", args[2])
            .put("http.max_content_length", "1mb").put("cluster.routing.allocation.disk.threshold_enabled", false)
            .build(), Path.of(args[0])).start();
        System.out.println("ready now");
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }
}
