package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// scripted is a fakeCluster with a coordinator that answers as it is told, and notes what it is asked.
type scripted struct {
	*fakeCluster
	TransactionTransport // nil

	refusals []fault.Code // of the next ends; the last stays until the list is emptied
	asked    []string
	open     [][]OpenTransaction // what the partitions tell, one after the other
	listed   []TransactionDescription
}

func (s *scripted) InitTransactions(_ context.Context, id string, _ time.Duration) (Transactor, error) {
	s.asked = append(s.asked, "init")
	return Transactor{ID: id, Producer: 1}, nil
}

func (s *scripted) EndTransaction(_ context.Context, t Transactor, commit bool) (Transactor, error) {
	s.asked = append(s.asked, fmt.Sprint(map[bool]string{true: "commit", false: "abort"}[commit], t.Producer))
	if len(s.refusals) > 0 {
		code := s.refusals[0]
		if s.refusals = s.refusals[min(1, len(s.refusals)-1):]; code != fault.None {
			return Transactor{}, fault.New(code, "no")
		}
	}
	t.Producer++ // the fake's sequences know no epochs
	return t, nil
}

func (s *scripted) OpenTransactions(context.Context, []TopicPartition) ([]OpenTransaction, error) {
	now := s.open[0]
	s.open = s.open[1:]
	return now, nil
}

func (s *scripted) ListTransactions(context.Context) ([]TransactionDescription, error) {
	return s.listed, nil
}

func newScripted(t *testing.T, refusals []fault.Code, opts ...Option) (*scripted, *Client) {
	s := &scripted{fakeCluster: newCluster(map[string]int{"t": 1}), refusals: refusals}
	c := New(s, opts...)
	t.Cleanup(func() { _ = c.Close() }) // the tests leave no records
	return s, c
}

// Goal: what Transact says of a commit is true, and the next call neither begins within what is open nor takes the id again.
// Method: scripts of errors, then a second transaction with a coordinator that is well.
func TestOutcomeOfCommit(t *testing.T) {
	const lost, fenced = fault.Unreachable, fault.ProducerFenced
	for _, e := range []struct {
		name     string
		refusals []fault.Code
		code     fault.Code
		unknown  bool
		asked    string // repeats left out
	}{
		{"answered at last", []fault.Code{lost, fault.NotCoordinator, fault.None}, fault.None, false, "[init commit1 commit2]"},
		{"never answered", []fault.Code{lost}, lost, true, "[init commit1 commit2]"},
		{"fenced", []fault.Code{fenced}, fenced, false, "[init commit1]"},
		{"expired", []fault.Code{fault.InvalidProducerIDMapping}, fenced, false, "[init commit1]"},
		{"fenced after a lost answer", []fault.Code{lost, fenced}, fenced, true, "[init commit1]"},
		{"refused", []fault.Code{fault.TransactionAbortable, fault.None}, fault.TransactionAbortable, false, "[init commit1 abort1 commit2]"},
	} {
		t.Run(e.name, func(t *testing.T) {
			s, c := newScripted(t, e.refusals)
			first, cancel := context.WithCancel(within(t))
			defer cancel()
			write := func(tx *Tx) error {
				_, err := tx.Produce(within(t), Record{Topic: "t"})
				return err
			}
			if e.code == lost {
				c.t = givingUp{s, cancel}
			}
			err := c.Transact(first, "id", write)
			if fault.CodeOf(err) != e.code || errors.Is(err, ErrOutcomeUnknown) != e.unknown {
				t.Errorf("the first: %v", err)
			}
			s.refusals = nil
			if err := c.Transact(within(t), "id", write); (err != nil) != (e.code == fenced) {
				t.Errorf("the second: %v", err)
			}
			if got := fmt.Sprint(slices.Compact(s.asked)); got != e.asked {
				t.Errorf("asked %s, want %s", got, e.asked)
			}
		})
	}
}

// givingUp ends a context with each response to the end of a transaction.
type givingUp struct {
	*scripted
	cancel func()
}

func (g givingUp) EndTransaction(ctx context.Context, t Transactor, commit bool) (Transactor, error) {
	defer g.cancel()
	return g.scripted.EndTransaction(ctx, t, commit)
}

// Goal: an abort does not wait for batches in flight, each of its records gets its callback, and plain records beside it are left
// alone. Method: hold all responses back.
func TestAbortUnderWay(t *testing.T) {
	s, c := newScripted(t, nil)
	release := hold(s.fakeCluster)
	defer release()
	plain := c.ProduceFuture(within(t), Record{Topic: "t"})
	var refused atomic.Int32
	no := errors.New("no")
	err := c.Transact(within(t), "id", func(tx *Tx) error {
		for range 3 {
			tx.ProduceAsync(within(t), Record{Topic: "t"}, func(d Delivery) {
				if errors.Is(d.Err, fault.TransactionAbortable) {
					refused.Add(1)
				}
			})
			eventually(t, "a plain batch and one of the transaction are sent", func() bool { return s.seen() == 2 })
		}
		return no
	})
	if err != no || refused.Load() != 3 {
		t.Errorf("%v, with %d of 3 records told", err, refused.Load())
	}
	release()
	if _, err := plain.Wait(within(t)); err != nil || c.Stats().BufferedBytes != 0 {
		t.Errorf("the plain record: %v; %+v", err, c.Stats())
	}
}

// Goal: a transaction hangs only where it is open before and after no coordinator has known it there. Method: five producers.
func TestHangingTransactions(t *testing.T) {
	s, c := newScripted(t, nil)
	here := TopicPartition{Topic: "t"}
	open := func(p record.ProducerID, first record.Offset) OpenTransaction {
		return OpenTransaction{TopicPartition: here, Producer: p, First: first}
	}
	const known, elsewhere, forgotten, ended, begun = 1, 2, 3, 4, 5
	s.listed = []TransactionDescription{
		{Transactor: Transactor{Producer: known}, State: "PrepareCommit", Partitions: []TopicPartition{here}},
		{Transactor: Transactor{Producer: elsewhere}, State: "Ongoing", Partitions: []TopicPartition{{Topic: "other"}}},
	}
	s.open = [][]OpenTransaction{
		{open(known, 0), open(elsewhere, 1), open(forgotten, 2), open(ended, 3)},
		{open(known, 0), open(elsewhere, 1), open(forgotten, 2), open(ended, 9), open(begun, 0)},
	}
	got, err := c.HangingTransactions(within(t))
	if err != nil || !slices.Equal(got, []OpenTransaction{open(elsewhere, 1), open(forgotten, 2)}) {
		t.Errorf("%v, %v", got, err)
	}
}
