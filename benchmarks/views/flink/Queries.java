import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.*;
import org.apache.flink.table.catalog.Column;
import org.apache.flink.table.types.DataType;

/**
 * Runs Flink SQL in local mode. Arguments: the Kafka address, and a folder. Each input line is a declaration, or a query as
 * "topic TAB key columns TAB text". For a query it prints "running" once the job is submitted, and then "finished".
 */
public class Queries {
  public static void main(String[] args) throws Exception {
    Configuration config = new Configuration();
    String[][] settings = {
      {"parallelism.default", "2"}, {"pipeline.object-reuse", "true"}, {"restart-strategy.type", "none"},
      {"state.backend.type", "rocksdb"}, {"taskmanager.memory.managed.size", "512m"}, {"io.tmp.dirs", args[1]},
      {"table.exec.mini-batch.enabled", "true"}, {"table.exec.mini-batch.allow-latency", "2s"}, {"table.exec.mini-batch.size", "50000"},
      {"table.exec.sink.upsert-materialize", "NONE"},
      {"rest.bind-address", "127.0.0.1"}, {"jobmanager.bind-host", "127.0.0.1"}, {"taskmanager.bind-host", "127.0.0.1"},
    };
    for (String[] setting : settings) {
      config.setString(setting[0], setting[1]);
    }
    TableEnvironment tables = TableEnvironment.create(config);
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = in.readLine()) != null; ) {
      String[] fields = line.split("\t");
      if (fields.length == 1) {
        tables.executeSql(line);
        continue;
      }
      Table result = tables.sqlQuery(fields[2]);
      List<String> key = fields[1].isEmpty() ? List.of() : List.of(fields[1].split(","));
      TableResult job = result.executeInsert(sink(result, key).option("topic", fields[0]).option("properties.bootstrap.servers", args[0]).build());
      System.out.println("running");
      job.await();
      System.out.println("finished");
    }
  }

  private static TableDescriptor.Builder sink(Table result, List<String> key) {
    Schema.Builder schema = Schema.newBuilder();
    for (Column column : result.getResolvedSchema().getColumns()) {
      DataType type = column.getDataType().toString().startsWith("TIMESTAMP") ? DataTypes.TIMESTAMP(3) : column.getDataType();
      schema.column(column.getName(), key.contains(column.getName()) ? type.notNull() : type);
    }
    if (key.isEmpty()) {
      return TableDescriptor.forConnector("kafka").schema(schema.build()).format("json");
    }
    return TableDescriptor.forConnector("upsert-kafka").schema(schema.primaryKey(key).build())
        .option("key.format", "json").option("value.format", "json");
  }
}
