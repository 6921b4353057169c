package plugins

import (
	"github.com/millstream-io/millstream/cluster/connectors/exec"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/connectors/graphite"
	"github.com/millstream-io/millstream/cluster/connectors/http"
	"github.com/millstream-io/millstream/cluster/connectors/influxdb"
	"github.com/millstream-io/millstream/cluster/connectors/opensearch"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

// Heavy names the connectors that only millstream-full has.
var Heavy = []string{
	"postgres-cdc", "io.debezium.connector.postgresql.PostgresConnector", "kafka-source", "kafka-sink", "nats-source", "nats-sink",
	"mqtt-source", "mqtt-sink", "redis-source", "redis-sink",
	"sql-source", "io.confluent.connect.jdbc.JdbcSourceConnector", "io.aiven.connect.jdbc.JdbcSourceConnector",
	"sql-sink", "io.confluent.connect.jdbc.JdbcSinkConnector", "io.aiven.connect.jdbc.JdbcSinkConnector",
	"mysql-cdc", "io.debezium.connector.mysql.MySqlConnector", "io.debezium.connector.mariadb.MariaDbConnector",
	"mongodb-source", "mongodb-sink", "s3-source", "s3-sink",
}

// Light are the connectors of millstream: those that need no client library.
func Light() worker.Config {
	c := worker.Config{Elsewhere: map[string]string{}, Plugins: []connect.Plugin{
		file.Source(), file.Sink(), generator.Source(), exec.Source(), exec.Sink(), exec.Task(),
		http.Source(), http.Sink(), http.Webhook(), opensearch.Sink(), influxdb.Sink(), graphite.Sink(),
	}}
	c.Transforms = append(c.Transforms, expression.Expr()) // its language is linked for the filters of searches
	for _, name := range Heavy {
		c.Elsewhere[name] = "millstream-full"
	}
	return c
}
