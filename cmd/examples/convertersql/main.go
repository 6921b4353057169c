package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

//go:embed converter.sql
var converter string

func main() { stage.Main("convertersql", run) }

// run prints the bytes of the output: a zero byte, the schema ID, and the fields.
func run(ctx context.Context, out io.Writer) (err error) {
	m, err := cluster.Start(ctx, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	if _, err := m.SQL().Execute(ctx, statements.Request{Text: converter}); err != nil {
		return err
	}
	converted, err := client.Read(ctx, m.Client(), topology.NewTopic("orders_avro", serde.Bytes, serde.Bytes), client.FromEarliest(), 2)
	for _, r := range converted {
		fmt.Fprintf(out, "%q\n", r.Value)
	}
	return err
}
