import java.math.BigDecimal;
import java.sql.*;
import java.time.Instant;
import java.util.*;

/** Connects, lists, describes and queries with PostgreSQL's JDBC driver, and prints what it got. Its argument is the URL. */
public class Jdbc {
    public static void main(String[] args) throws SQLException {
        TimeZone.setDefault(TimeZone.getTimeZone("America/New_York")); // the driver makes it the session's zone
        try (Connection connection = DriverManager.getConnection(args[0])) {
            System.out.println(connection.isValid(60) + " " + connection.getSchema() + " " + connection.getTransactionIsolation());
            describe(connection.getMetaData());
            query(connection);
        }
    }

    static void describe(DatabaseMetaData meta) throws SQLException {
        show(meta.getSchemas(), "TABLE_SCHEM");
        show(meta.getTables(null, "public", "%", new String[] {"TABLE", "VIEW", "MATERIALIZED VIEW"}), "TABLE_NAME", "TABLE_TYPE");
        show(meta.getColumns(null, "public", "%", "%"),
            "TABLE_NAME", "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "COLUMN_SIZE", "DECIMAL_DIGITS", "IS_NULLABLE", "ORDINAL_POSITION");
        show(meta.getPrimaryKeys(null, "public", "customers"), "COLUMN_NAME", "KEY_SEQ", "PK_NAME");
        show(meta.getIndexInfo(null, "public", "customers", false, true), "INDEX_NAME", "NON_UNIQUE", "COLUMN_NAME", "ASC_OR_DESC");
        show(meta.getImportedKeys(null, "public", "orders"), "FK_NAME");
        show(meta.getFunctions(null, "public", "%"), "FUNCTION_NAME");
        System.out.println(meta.getCatalogs().next() + " " + meta.getTypeInfo().next() + " " + meta.getMaxTableNameLength());
        System.out.println(meta.getSQLKeywords().contains("limit"));
    }

    static void query(Connection connection) throws SQLException {
        PreparedStatement prepared = connection.prepareStatement(
            "SELECT * FROM orders JOIN customers ON id = customer WHERE id = ? AND placed >= ? AND balance > ? AND name <> ? ORDER BY placed");
        for (int i = 0; i < 7; i++) { // from the sixth use on, the statement has a name and the results are binary
            prepared.setInt(1, 1);
            prepared.setTimestamp(2, Timestamp.from(Instant.parse("2024-03-01T10:00:00Z")));
            prepared.setBigDecimal(3, new BigDecimal("0.5"));
            prepared.setString(4, "nobody");
            show(prepared.executeQuery(), "id", "name", "balance", "tags", "quantity", "amount", "paid", "placed", "due");
        }
        ResultSetMetaData columns = prepared.getMetaData();
        for (int i = 1; i <= columns.getColumnCount(); i++) {
            System.out.println(columns.getColumnLabel(i) + " " + columns.getColumnTypeName(i) + " " + columns.getPrecision(i));
        }
        connection.setAutoCommit(false);
        connection.setReadOnly(true);
        Statement statement = connection.createStatement();
        statement.setFetchSize(2);
        show(statement.executeQuery("SELECT placed::text AS t, date_trunc('day', placed) AS d FROM orders ORDER BY placed"), "t", "d");
        try {
            statement.execute("INSERT INTO notes (id) VALUES (3)");
        } catch (SQLException e) {
            System.out.println(e.getSQLState());
        }
        connection.rollback();
    }

    static void show(ResultSet rows, String... columns) throws SQLException {
        while (rows.next()) {
            List<Object> values = new ArrayList<>();
            for (String column : columns) {
                values.add(rows.getObject(column));
            }
            System.out.println(values);
        }
    }
}
