package main

import (
	"os"

	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/connectors/mongodb"
	"github.com/millstream-io/millstream/cluster/connectors/mqtt"
	"github.com/millstream-io/millstream/cluster/connectors/mysql"
	"github.com/millstream-io/millstream/cluster/connectors/nats"
	"github.com/millstream-io/millstream/cluster/connectors/postgres"
	"github.com/millstream-io/millstream/cluster/connectors/redis"
	"github.com/millstream-io/millstream/cluster/connectors/s3"
	"github.com/millstream-io/millstream/cluster/connectors/sql"
	sqlmysql "github.com/millstream-io/millstream/cluster/connectors/sql/mysql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/postgresql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/sqlite"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cmd/millstream/cli"
	"github.com/millstream-io/millstream/cmd/millstream/plugins"
)

func main() {
	all := everything()
	os.Exit(cli.Main(cli.Process{
		Args: os.Args, Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Connect: &all,
	}))
}

func everything() worker.Config {
	c := plugins.Light()
	dialects := []sql.Dialect{postgresql.Dialect(), sqlmysql.Dialect(), sqlite.Dialect()}
	c.Plugins = append(c.Plugins,
		postgres.Source(), mysql.Source(), sql.Source(dialects...), sql.Sink(dialects...), mongodb.Source(), mongodb.Sink(),
		s3.Source(), s3.Sink(), kafka.Source(), kafka.Sink(), nats.Source(), nats.Sink(), mqtt.Source(), mqtt.Sink(),
		redis.Source(), redis.Sink())
	c.Elsewhere = nil
	return c
}
