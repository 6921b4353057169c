package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) txnAbortCommand() *urfave.Command {
	return &urfave.Command{
		Name: "abort", Usage: "abort an open transaction, so that consumers can continue", ArgsUsage: "[ID]",
		Description: "Its producer is fenced, as by a timeout. A hanging transaction has no ID: name its producer.",
		Flags: []urfave.Flag{
			&urfave.Int64Flag{Name: "producer", DefaultText: "none", Usage: "abort the hanging transaction of producer `N`, as `txn ls` shows it"},
			&urfave.BoolFlag{Name: "yes", Usage: "do not ask for confirmation; required without a terminal"},
			&urfave.BoolFlag{Name: "dry-run", Usage: "only show what would be aborted"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.txnAbort,
	}
}

// abortPlan is the action that `txn abort` is about to take.
type abortPlan struct {
	what string
	do   func(context.Context, *client.Client) error
}

func (s *shell) txnAbort(c *urfave.Context) error {
	byProducer := c.IsSet("producer")
	if c.NArg() > 1 || byProducer == (c.NArg() == 1) {
		return usage("txn abort takes one ID, or --producer").hint("`millstream txn ls` shows both")
	}
	dry := c.Bool("dry-run")
	ask := !c.Bool("yes") && !dry
	if ask && !isTerminal(s.Stdin) {
		return usage("there is no terminal to ask on").because("an abort cannot be undone").
			hint("--yes to do it, --dry-run to see what would be aborted")
	}
	var a abortPlan
	err := s.member(c, func(ctx context.Context, cl *client.Client) (err error) {
		if byProducer {
			a, err = planHangingAbort(ctx, cl, record.ProducerID(c.Int64("producer")))
		} else {
			a, err = planOpenAbort(ctx, cl, c.Args().First())
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case dry:
		fmt.Fprintf(s.Stdout, "would abort %s\n", a.what)
		return nil
	case ask && !s.confirm("abort "+a.what+"?"):
		return fail(exitFailure, "the transaction was kept")
	}
	if err := s.member(c, a.do); err != nil { // the time spent at the prompt does not count toward --timeout
		return err
	}
	fmt.Fprintf(s.Stdout, "aborted %s\n", a.what)
	return nil
}

// planOpenAbort plans to abort the transaction that an id has open now, and never a later one.
func planOpenAbort(ctx context.Context, cl *client.Client, id string) (abortPlan, error) {
	d, err := transactionOf(ctx, cl, id)
	if err != nil {
		return abortPlan{}, err
	}
	not := fmt.Sprintf("the transaction of %q was not aborted", id)
	if d.State != "Ongoing" {
		return abortPlan{}, fail(exitConflict, not).because("it is %s: only one that is Ongoing can be", d.State).hint("`millstream txn ls`")
	}
	what := fmt.Sprintf("the transaction of %s in %s", printable(id), partitionsText(txnRowOf(d, time.Now()).Partitions))
	return abortPlan{what, func(ctx context.Context, cl *client.Client) error {
		now, err := transactionOf(ctx, cl, id)
		if err != nil {
			return err
		}
		if now.Transactor != d.Transactor || now.StartMs != d.StartMs {
			return fail(exitConflict, not).because("it has ended meanwhile").hint("`millstream txn ls`")
		}
		if err := cl.AbortTransaction(ctx, id); err != nil {
			return refused(not, err)
		}
		return nil
	}}, nil
}

// planHangingAbort plans to abort a producer's hanging transactions in each partition (KIP-664). It leaves alone those that a
// coordinator knows, because aborting one in some partitions would break its atomicity.
func planHangingAbort(ctx context.Context, cl *client.Client, producer record.ProducerID) (abortPlan, error) {
	hanging, err := cl.HangingTransactions(ctx)
	if err != nil {
		return abortPlan{}, refused("the hanging transactions could not be found", err)
	}
	hanging = slices.DeleteFunc(hanging, func(o client.OpenTransaction) bool { return o.Producer != producer })
	if len(hanging) == 0 {
		return abortPlan{}, fail(exitNotFound, fmt.Sprintf("no transaction of producer %d hangs", producer)).
			hint("`millstream txn ls`; one that has an ID is aborted by that")
	}
	where := map[string][]record.Partition{}
	for _, o := range hanging {
		where[o.Topic] = append(where[o.Topic], o.Partition)
	}
	what := fmt.Sprintf("the transaction of producer %d in %s", producer, partitionsText(where))
	return abortPlan{what, func(ctx context.Context, cl *client.Client) error {
		// While the prompt waited, a producer that keeps its epoch may have added a partition to a transaction that its
		// coordinator knows.
		still, err := cl.HangingTransactions(ctx)
		if err != nil {
			return refused("the hanging transactions could not be found", err)
		}
		if slices.ContainsFunc(hanging, func(o client.OpenTransaction) bool { return !slices.Contains(still, o) }) {
			return fail(exitConflict, fmt.Sprintf("the transaction of producer %d was not aborted", producer)).
				because("it has continued or ended meanwhile").hint("`millstream txn ls`")
		}
		for i, o := range hanging {
			if err := cl.AbortInPartition(ctx, o); err != nil {
				f := refused(fmt.Sprintf("the transaction was not aborted in partition %d of topic %q", o.Partition, o.Topic), err)
				if i > 0 {
					f.code = exitPartial
				}
				return f
			}
		}
		return nil
	}}, nil
}
