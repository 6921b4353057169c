package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

func main() { stage.Main("evolution", run) }

// run is the whole program, on a node with a schema registry.
func run(ctx context.Context, out io.Writer) (err error) {
	m, err := cluster.Start(ctx, cluster.Config{DefaultPartitions: 1, Schemas: languages.All()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	c, r := m.Client(), m.Schemas()
	v1, v2, v3 := orders[first](r, firstFields), orders[second](r, secondFields), orders[third](r, thirdFields)

	if _, err := client.Send(ctx, c, v1, "alice", first{1200}); err != nil {
		return err
	}
	for order, err := range client.Follow(ctx, c, v1, client.FromEarliest()) {
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "version 1 reads %s %+v\n", order.Key, order.Value)
		if order.Key == "bob" {
			break
		}
		fmt.Fprintln(out, "the producer moves to version 2")
		if _, err := client.Send(ctx, c, v2, "bob", second{450, "CHF"}); err != nil {
			return err
		}
	}

	all, err := client.Read(ctx, c, v2, client.FromEarliest(), 2)
	if err != nil {
		return err
	}
	for _, order := range all {
		fmt.Fprintf(out, "version 2 reads %s %+v\n", order.Key, order.Value)
	}

	_, err = client.Send(ctx, c, v3, "carol", third{"9.99"})
	if schema.CodeOf(err) != schema.Incompatible {
		return errors.Join(errors.New("version 3 should have been rejected"), err)
	}
	fmt.Fprintln(out, "version 3 is refused: it could not read the cents that are there")
	return nil
}
