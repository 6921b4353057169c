package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) txnCommand() *urfave.Command {
	return &urfave.Command{
		Name: "txn", Usage: "list, describe and abort transactions that block read-committed consumers",
		Subcommands: []*urfave.Command{s.txnListCommand(), s.txnDescribeCommand(), s.txnAbortCommand()},
		Action:      func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

// stateHanging is the state of a transaction that is open in a partition, and that no coordinator knows of.
const stateHanging = "Hanging"

// txnRow is one transaction. Age is -1 unless it is open. A hanging transaction (KIP-664) has no id, client, timeout or
// coordinator, and its age counts from its last write.
type txnRow struct {
	ID          string                        `json:"id"`
	State       string                        `json:"state"`
	Producer    record.ProducerID             `json:"producer"`
	Epoch       record.ProducerEpoch          `json:"epoch"`
	Client      string                        `json:"client"`
	AgeMs       int64                         `json:"age_ms"`
	TimeoutMs   int64                         `json:"timeout_ms"`
	Coordinator record.MemberID               `json:"coordinator"`
	Partitions  map[string][]record.Partition `json:"partitions"`
}

func txnRowOf(d client.TransactionDescription, now time.Time) txnRow {
	r := txnRow{
		ID: d.ID, State: d.State, Producer: d.Producer, Epoch: d.Epoch, Client: d.ClientID, AgeMs: -1,
		TimeoutMs: d.Timeout.Milliseconds(), Coordinator: d.Coordinator, Partitions: map[string][]record.Partition{},
	}
	if d.Open() && d.StartMs >= 0 {
		r.AgeMs = max(now.UnixMilli()-d.StartMs, 0)
	}
	for _, p := range d.Partitions {
		r.Partitions[p.Topic] = append(r.Partitions[p.Topic], p.Partition)
	}
	for _, of := range r.Partitions {
		slices.Sort(of)
	}
	return r
}

// hangingRows makes one row for each producer and epoch.
func hangingRows(hanging []client.OpenTransaction, now time.Time) (rows []txnRow) {
	for _, o := range hanging {
		i := slices.IndexFunc(rows, func(r txnRow) bool { return r.Producer == o.Producer && r.Epoch == o.Epoch })
		if i < 0 {
			i = len(rows)
			rows = append(rows, txnRow{State: stateHanging, Producer: o.Producer, Epoch: o.Epoch, Partitions: map[string][]record.Partition{}})
		}
		rows[i].AgeMs = max(rows[i].AgeMs, now.UnixMilli()-o.LastWriteMs)
		rows[i].Partitions[o.Topic] = append(rows[i].Partitions[o.Topic], o.Partition)
	}
	return rows
}

func (r txnRow) age() string {
	if r.AgeMs < 0 {
		return "-"
	}
	return (time.Duration(r.AgeMs) * time.Millisecond).Round(100 * time.Millisecond).String()
}

func (s *shell) txnListCommand() *urfave.Command {
	return &urfave.Command{
		Name: "ls", Usage: "list open transactions, the oldest first",
		Description: "One in the state " + stateHanging + " is open in a partition, and no coordinator knows of it: no timeout ends it.",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "all", Usage: "also the ids that have no open transaction"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.txnList,
	}
}

func (s *shell) txnList(c *urfave.Context) error {
	if err := cmp.Or(noArguments(c), checkOutput(c.String("output"))); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		all, err := cl.Transactions(ctx)
		if err != nil {
			return refused("the transactions could not be listed", err)
		}
		now := time.Now()
		rows := []txnRow{} // an empty list is [] in JSON
		for _, d := range all {
			if d.Open() || c.Bool("all") {
				rows = append(rows, txnRowOf(d, now))
			}
		}
		hanging, unasked := cl.HangingTransactions(ctx)
		if err := s.show(c.String("output"), txnListing(append(rows, hangingRows(hanging, now)...))); err != nil {
			return err
		}
		if unasked != nil {
			f := refused("transactions that no coordinator knows of may be missing", unasked)
			f.code = exitPartial
			return f
		}
		if len(hanging) > 0 {
			s.notef("no timeout ends a hanging transaction: `millstream txn abort --producer %d`", hanging[0].Producer)
		}
		return nil
	})
}

func txnListing(rows []txnRow) listing {
	slices.SortStableFunc(rows, func(a, b txnRow) int { return cmp.Compare(b.AgeMs, a.AgeMs) })
	l := listing{columns: []string{"id", "state", "producer", "epoch", "client", "age", "partitions"}, value: rows}
	for _, r := range rows {
		if r.ID != "" {
			l.names = append(l.names, r.ID)
		}
		l.rows = append(l.rows, []string{
			orDash(r.ID), r.State, fmt.Sprint(r.Producer), fmt.Sprint(r.Epoch), orDash(r.Client), r.age(), orDash(partitionsText(r.Partitions)),
		})
	}
	return l
}

// txnDetail is one id of `txn describe`.
type txnDetail struct {
	txnRow `yaml:",inline"`
	Holds  []txnHold `json:"holds"`
}

// txnHold is a partition in which an open transaction holds back read-committed consumers at an offset.
type txnHold struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
}

func (s *shell) txnDescribeCommand() *urfave.Command {
	return &urfave.Command{
		Name: "describe", Usage: "show the producer of a transactional id, and where its transaction blocks consumers", ArgsUsage: "ID",
		Flags:  []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
		Action: s.txnDescribe,
	}
}

func (s *shell) txnDescribe(c *urfave.Context) error {
	id, err := oneArgument(c, "ID")
	form := c.String("output")
	if err = cmp.Or(err, checkOutput(form)); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		t, err := transactionOf(ctx, cl, id)
		if err != nil {
			return err
		}
		return s.describeTxn(ctx, cl, form, t)
	})
}

// describeTxn shows the coordinator's response even if a topic does not respond, since that may be why the transaction does not
// end.
func (s *shell) describeTxn(ctx context.Context, cl *client.Client, form string, t client.TransactionDescription) error {
	d := txnDetail{txnRow: txnRowOf(t, time.Now())}
	var unasked error
	d.Holds, unasked = holdsOf(ctx, cl, d.txnRow)
	return cmp.Or(s.showTxn(form, d), unasked)
}

func (s *shell) showTxn(form string, d txnDetail) error {
	l := listing{columns: []string{"topic", "partition", "readers stop at"}, names: []string{d.ID}, value: d}
	if form != "table" {
		return s.show(form, l)
	}
	fmt.Fprintf(s.Stdout, "id          %s\nstate       %s\nproducer    %d\nepoch       %d\nclient      %s\nage         %s\n"+
		"timeout     %s\ncoordinator %d\npartitions  %s\n", printable(d.ID), d.State, d.Producer, d.Epoch, orDash(printable(d.Client)),
		d.age(), time.Duration(d.TimeoutMs)*time.Millisecond, d.Coordinator, orDash(partitionsText(d.Partitions)))
	if len(d.Holds) == 0 {
		return nil
	}
	for _, h := range d.Holds {
		l.rows = append(l.rows, []string{h.Topic, strconv.Itoa(int(h.Partition)), fmt.Sprint(h.Offset)})
	}
	fmt.Fprintln(s.Stdout)
	return s.show(form, l)
}

// transactionOf returns one transactional id, or the error that it does not exist.
func transactionOf(ctx context.Context, cl *client.Client, id string) (client.TransactionDescription, error) {
	d, err := cl.DescribeTransaction(ctx, id)
	switch {
	case errors.Is(err, fault.TransactionalIDNotFound):
		return d, fail(exitNotFound, fmt.Sprintf("there is no transactional id %q", id)).hint("`millstream txn ls --all`")
	case err != nil:
		return d, refused(fmt.Sprintf("transactional id %q could not be looked up", id), err)
	}
	return d, nil
}

// holdsOf requests the first offset of a transaction in each of its topics. On an error it also returns the results so far.
func holdsOf(ctx context.Context, cl *client.Client, r txnRow) ([]txnHold, error) {
	holds := []txnHold{} // an empty list is [] in JSON
	for _, topic := range slices.Sorted(maps.Keys(r.Partitions)) {
		open, err := cl.OpenTransactions(ctx, topic)
		if err != nil && !errors.Is(err, fault.UnknownTopicOrPartition) { // a deleted topic has no readers
			f := refused(fmt.Sprintf("the open transactions of topic %q could not be read", topic), err)
			f.code = exitPartial
			return holds, f
		}
		for _, o := range open {
			if o.Producer == r.Producer {
				holds = append(holds, txnHold{o.Topic, o.Partition, o.First})
			}
		}
	}
	return holds, nil
}
