package kafka

// ListTransactions, versions 0 to 2, flexible (KIP-664).
//
// It lists the transactional IDs that this node coordinates, filtered by state and by producer ID. A state that Kafka does not
// define is reported in the response and matches nothing. v1 filters by the age of the last transaction (KIP-994) · v2 by an RE2
// pattern that must match the whole ID (KIP-1152).

import (
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
)

// A pattern is matched against every ID, so its size is bounded: in bytes, and in compiled instructions.
const (
	maxPatternBytes        = 1000
	maxPatternInstructions = 2000
)

// transactionStates are Kafka's state names, including those that no coordinator here reports.
var transactionStates = []string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

// transactionFilter is the filter of a request. An empty set matches everything.
type transactionFilter struct {
	states     map[string]bool
	producers  map[int64]bool
	durationMs int64          // negative: any
	pattern    *regexp.Regexp // nil: any
}

func (c *conn) listTransactions(k *call, body []byte) error {
	req := kmsg.NewPtrListTransactionsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrListTransactionsResponse()
	f := transactionFilter{states: setOf(req.StateFilters), producers: setOf(req.ProducerIDFilters), durationMs: req.DurationFilterMillis}
	r.UnknownStateFilters = slices.DeleteFunc(once(req.StateFilters), func(s string) bool { return slices.Contains(transactionStates, s) })
	var listed []broker.DescribedTransaction
	k.answer = func(o *output) {
		r.TransactionStates = f.choose(listed, c.s.o.Now().UnixMilli())
		o.message(r)
	}
	if pattern := orEmpty(req.TransactionalIDPattern); pattern != "" {
		if f.pattern = compilePattern(pattern); f.pattern == nil {
			r.ErrorCode = wireInvalidPattern
			return nil
		}
		if err := k.reserve(maxPatternInstructions * elementBytes); err != nil {
			return err
		}
	}
	k.owe()
	c.s.port.ListTransactions(k.who, c.after(coordinatorTimeoutMs), func(list []broker.DescribedTransaction, err error) {
		r.ErrorCode, listed = k.code(err), list
		k.force(len(list) * elementBytes)
		k.done()
	})
	return nil
}

func (f *transactionFilter) choose(list []broker.DescribedTransaction, nowMs int64) []kmsg.ListTransactionsResponseTransactionState {
	var chosen []kmsg.ListTransactionsResponseTransactionState
	for i := range list {
		switch d := &list[i]; {
		case len(f.states) > 0 && !f.states[d.State]:
		case len(f.producers) > 0 && !f.producers[int64(d.Producer)]:
		case f.durationMs >= 0 && nowMs-d.StartMs <= f.durationMs:
		case f.pattern != nil && !slices.Equal(f.pattern.FindStringIndex(d.ID), []int{0, len(d.ID)}):
		default:
			chosen = append(chosen, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: d.ID, ProducerID: int64(d.Producer), TransactionState: d.State,
			})
		}
	}
	return chosen
}

// compilePattern compiles a pattern for longest matches. It returns nil if the pattern is invalid or too large.
func compilePattern(pattern string) *regexp.Regexp {
	if len(pattern) > maxPatternBytes {
		return nil
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || unrolled(parsed) > maxPatternInstructions {
		return nil
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxPatternInstructions {
		return nil
	}
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		return nil
	}
	compiled.Longest()
	return compiled
}

// unrolled estimates the number of instructions of a pattern once its repetitions are expanded. Finding that out by compiling
// would take 200 MB for a pattern of 1,000 bytes. The parser bounds the product of nested repetitions. pattern.Steps is coarser,
// and would reject patterns that are within the bound.
func unrolled(r *syntax.Regexp) int {
	n := 0
	for _, sub := range r.Sub {
		n += unrolled(sub)
	}
	switch r.Op {
	case syntax.OpLiteral:
		return len(r.Rune)
	case syntax.OpRepeat:
		return n * max(r.Min, r.Max, 1)
	case syntax.OpConcat:
		return n
	}
	return n + 1
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, v := range list {
		set[v] = true
	}
	return set
}
