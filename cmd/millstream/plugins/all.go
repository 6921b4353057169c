package plugins

import (
	"github.com/millstream-io/millstream/cluster/connectors/exec"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/connectors/graphite"
	"github.com/millstream-io/millstream/cluster/connectors/http"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg"
	"github.com/millstream-io/millstream/cluster/connectors/influxdb"
	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/connectors/mongodb"
	"github.com/millstream-io/millstream/cluster/connectors/mqtt"
	"github.com/millstream-io/millstream/cluster/connectors/mysql"
	"github.com/millstream-io/millstream/cluster/connectors/nats"
	"github.com/millstream-io/millstream/cluster/connectors/opensearch"
	"github.com/millstream-io/millstream/cluster/connectors/postgres"
	"github.com/millstream-io/millstream/cluster/connectors/redis"
	"github.com/millstream-io/millstream/cluster/connectors/s3"
	"github.com/millstream-io/millstream/cluster/connectors/sql"
	sqlmysql "github.com/millstream-io/millstream/cluster/connectors/sql/mysql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/postgresql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/sqlite"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

// All returns a configuration with every connector and transform.
func All() *worker.Config {
	dialects := []sql.Dialect{postgresql.Dialect(), sqlmysql.Dialect(), sqlite.Dialect()}
	return &worker.Config{
		Plugins: []connect.Plugin{
			file.Source(), file.Sink(), generator.Source(), exec.Source(), exec.Sink(), exec.Task(),
			http.Source(), http.Sink(), http.Webhook(), opensearch.Sink(), influxdb.Sink(), graphite.Sink(),
			postgres.Source(), mysql.Source(), sql.Source(dialects...), sql.Sink(dialects...), mongodb.Source(), mongodb.Sink(),
			iceberg.Sink(), s3.Source(), s3.Sink(), kafka.Source(), kafka.Sink(), nats.Source(), nats.Sink(), mqtt.Source(), mqtt.Sink(),
			redis.Source(), redis.Sink(), kafka.Mirror(), nats.Mirror(),
		},
		Transforms: []connect.Transform{expression.Expr()},
	}
}
