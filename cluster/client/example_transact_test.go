package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Both bookings of a transfer count, or neither.
func ExampleClient_Transact() {
	m := aMember()
	defer m.Close()

	ctx, c := context.Background(), m.NewClient(client.ReadCommitted)
	bookings := topology.NewTopic("bookings", serde.String, serde.Int64)
	for _, amount := range []int64{1000, 10} {
		fmt.Println(c.Transact(ctx, "teller", func(tx *client.Tx) error {
			client.SendIn(ctx, tx, bookings, "alice", -amount)
			if amount > 100 {
				return errors.New("not covered")
			}
			client.SendIn(ctx, tx, bookings, "bob", amount)
			return nil
		}))
	}
	read, err := client.Read(ctx, c, bookings, client.FromEarliest(), 2)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(read[0].Key, read[0].Value, read[1].Key, read[1].Value)
	// Output:
	// not covered
	// <nil>
	// alice -10 bob 10
}

// What a member writes and how far it has read count together.
func ExampleGroup_Transact() {
	m := aMember()
	defer m.Close()

	ctx, c := context.Background(), m.NewClient(client.ReadCommitted)
	shouts := topology.NewTopic("shouts", serde.String, serde.String)
	g, err := c.Group(ctx, "shouters", []string{"lines"}, client.WithManualCommit(), client.WithStart(client.FromEarliest()))
	if err != nil {
		log.Fatal(err)
	}
	for line, err := range client.Records(ctx, g, lines) {
		if err == nil {
			err = g.Transact(ctx, "shouter", func(tx *client.Tx) error {
				client.SendIn(ctx, tx, shouts, line.Key, strings.ToUpper(line.Value))
				return nil
			})
		}
		if err != nil {
			log.Fatal(err)
		}
		break
	}
	read, err := client.Read(ctx, c, shouts, client.FromEarliest(), 1)
	fmt.Println(read[0].Value, err)
	at, err := c.StableGroupOffsets(ctx, "shouters")
	fmt.Println(at[0].Offset, err)
	// Output:
	// HELLO <nil>
	// 1 <nil>
}
