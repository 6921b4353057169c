package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/topology/actor"
)

// partitions of every topic.
const partitions = 2

func main() { venue.Main(app, run) }

// run is the whole program.
func run(ctx context.Context, v *venue.Venue, out io.Writer) (err error) {
	topo, err := Transfers()
	if err != nil {
		return err
	}
	if err := v.Topics(ctx, topo, partitions); err != nil {
		return err
	}
	h, err := host.Open(ctx, v.Config())
	if err != nil {
		return err
	}
	stop := v.Go(ctx, "job transfers", func(ctx context.Context) error { return h.Run(ctx, topo) })
	defer func() { err = errors.Join(err, stop(), h.Close()) }()

	for _, attempt := range []string{"ada deposits 100", "the deposit is retried"} {
		balance, err := actor.Call(ctx, h, app, Account, "ada", Booking{100}, actor.RequestID("salary"), actor.WaitRunning())
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(out, "%s: she has %d\n", attempt, balance.Euros)
	}
	for _, t := range []struct {
		id       string
		offer    Offer
		acceptAt string // the status at which the recipient tries to accept
	}{
		{"rent", Offer{"ada", "bob", 60, 3600}, offered},
		{"gift", Offer{"ada", "cy", 25, 1}, timedOut},
		{"car", Offer{"ada", "bob", 9000, 3600}, declined},
	} {
		outcome, err := transfer(ctx, h, t.id, t.offer, t.acceptAt)
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(out, "%s: %d from %s to %s within %d s: %s\n", t.id, t.offer.Euros, t.offer.From, t.offer.To, t.offer.Seconds, outcome)
	}
	for _, id := range []string{"ada", "bob", "cy"} {
		// Unlike a read of the state, a call waits for the deposits that are still in the mailbox.
		balance, err := actor.Call(ctx, h, app, Account, id, Booking{})
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(out, "%s has %d\n", id, balance.Euros)
	}
	return nil
}

// transfer makes an offer, waits for a status, and tries to accept it then.
func transfer(ctx context.Context, c actor.Caller, id string, offer Offer, acceptAt string) (outcome string, _ error) {
	if err := actor.Send(ctx, c, app, Transfer, id, Command{Offer: &offer}); err != nil {
		return "", err
	}
	err := venue.Until(ctx, "the status "+acceptAt, func(ctx context.Context) (bool, error) {
		progress, _, err := actor.State(ctx, c, app, Transfer, id)
		return progress.Status == acceptAt, err
	})
	if err != nil {
		return "", err
	}
	progress, err := actor.Call(ctx, c, app, Transfer, id, Command{Accept: true})
	if refusal, ok := errors.AsType[*actor.Refusal](err); ok {
		return refusal.Reason, nil
	}
	return progress.Status, err
}
