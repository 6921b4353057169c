//go:build integration && linux

package matrix

import (
	"bytes"
	"context"
	"fmt"
	"strconv"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/matrix/programs"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/call"
)

var _ = addRow(row{
	name: "goactors", title: "Actors in Go", group: actors,
	new:       func(p *place) feature { return &goActors{clerks{place: p}, onNodes{p, programs.Actors}} },
	reactions: []reaction{missedInput, inputRecreated, resetRefused, endsAtRecord, stateInDoubt},
})

type goActors struct {
	clerks
	program onNodes
}

func (a *goActors) create() error        { return a.program.run() }
func (a *goActors) complaints() []string { return a.program.complaints() }
func (a *goActors) pause() error         { return a.program.halt() }
func (a *goActors) resume() error        { return a.program.run() }
func (a *goActors) rebuild() error       { return inOrder(a.pause, a.resetActors, a.resume) }

// clerks is the input and the states of programs.Actors. Every other item is a call.
type clerks struct {
	*place
	caller *client.Client
}

func (c *clerks) bypassesInputs(id int64) bool { return (id+id/openBuckets)%2 == 0 }

func (c *clerks) stopClients() {
	c.closeProducer()
	if c.caller != nil {
		_ = c.caller.Close()
		c.caller = nil
	}
}

func (c *clerks) send(ctx context.Context, i item) (err error) {
	if !c.bypassesInputs(i.ID) {
		return c.place.send(ctx, i)
	}
	if c.caller == nil {
		if c.caller, err = c.grpc(ctx); err != nil {
			return err
		}
	}
	reply, err := c.caller.CallActor(ctx, call.Request{
		To: call.Address{App: c.name, Type: "clerk", ID: i.key()}, Message: jsonOf(i), RequestID: strconv.FormatInt(i.ID, 10),
	})
	if err == nil && !bytes.Equal(reply, jsonOf(i.Item)) {
		c.tell("caller", fmt.Errorf("the reply to item %d is %s", i.ID, reply)) // it stays
	}
	return err
}

func (c *clerks) read(ctx context.Context) (tally, error) {
	reader, err := c.admin.grpc(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = reader.Close() }()
	t := tally{}
	for row, err := range topology.Scan(ctx, reader, c.name, topology.KV(programs.Ledgers.Name, serde.String, serde.JSON[programs.Sum]())) {
		if err != nil {
			return nil, err
		}
		t.addSum(row.Value.Bucket, row.Value.Total)
	}
	return t, nil
}

func (c *clerks) resetActors() error {
	c.lose(givenUp, c.bypassesInputs)
	return c.resetApp()
}

func (c *clerks) resetOffsets() error {
	return c.admin.do("group", "reset", c.name, "--topic", c.name, "--to-start", "--execute")
}
