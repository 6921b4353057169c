package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// resentKind is the kind of the definitions that say which dead letters were sent again. Each is named by the id of a dead-letter
// topic, so it lasts as long as that topic, which outlives its connector.
const resentKind = "connector-resent"

const resentVersion = 1

// resentOffsets is the body of such a definition.
type resentOffsets struct {
	Version   int                               `json:"version"`
	Attempted map[record.Partition]offsetRanges `json:"attempted"` // stored before the records are written
	Sent      map[record.Partition]offsetRanges `json:"sent"`      // stored after that

	stored uint64 // the version of the definition
}

// offsetRanges is a set of offsets as ascending ranges [from, to) that do not touch.
type offsetRanges [][2]record.Offset

func (r offsetRanges) has(o record.Offset) bool { return r.skip(o) > o }

// skip returns the first offset from o on that is not in the set.
func (r offsetRanges) skip(o record.Offset) record.Offset {
	if i := sort.Search(len(r), func(i int) bool { return r[i][1] > o }); i < len(r) && r[i][0] <= o {
		return r[i][1]
	}
	return o
}

// with returns the set with more offsets, and without the ranges that end before a partition's start.
func (r offsetRanges) with(offsets []record.Offset, start record.Offset) (merged offsetRanges) {
	all := slices.Clone(r)
	for _, o := range offsets {
		all = append(all, [2]record.Offset{o, o + 1})
	}
	slices.SortFunc(all, func(a, b [2]record.Offset) int { return cmp.Compare(a[0], b[0]) })
	for _, next := range all {
		if last := len(merged) - 1; last >= 0 && next[0] <= merged[last][1] {
			merged[last][1] = max(merged[last][1], next[1])
		} else if next[1] > start {
			merged = append(merged, next)
		}
	}
	return merged
}

func readResent(table *placement.Table, t *placement.Topic) (resentOffsets, error) {
	r := resentOffsets{Version: resentVersion, Attempted: map[record.Partition]offsetRanges{}, Sent: map[record.Partition]offsetRanges{}}
	d, ok := table.Definition(resentKind, t.ID.String())
	if r.stored = d.Version; ok && (json.Unmarshal(d.Body, &r) != nil || r.Version != resentVersion) {
		return r, fault.New(fault.UnsupportedVersion, "a later build has sent dead letters of %s", t.Name).WithHint("ask a node that runs it")
	}
	return r, nil
}

// changeResent stores what edit makes of a topic's resentOffsets, and calls it again after a concurrent change. The result may
// have maxBytes.
func (w *Worker) changeResent(ctx context.Context, t *placement.Topic, maxBytes int, edit func(resentOffsets) error) error {
	for {
		table := w.ports.Port.Table()
		r, err := readResent(table, t)
		if err != nil {
			return err
		}
		if err := edit(r); err != nil {
			return err
		}
		body, _ := json.Marshal(r) // it has only numbers
		if len(body) > maxBytes {
			return fault.New(fault.PolicyViolation, "the dead letters of %s that were sent again are too scattered to remember more", t.Name).
				WithHint("delete the topic's oldest records")
		}
		put := definition.Change{Definition: definition.Definition{Kind: resentKind, Name: t.ID.String(), Body: body}, Expect: r.stored}
		err = w.ports.Define(ctx, append(staleResent(table, put.Name), put))
		if !errors.Is(err, fault.ConditionFailed) || ctx.Err() != nil {
			return err
		}
	}
}

// staleResent drops the definitions of deleted topics, except the one with the given name.
func staleResent(table *placement.Table, except string) (drops []definition.Change) {
	kept := map[string]bool{except: true}
	for _, t := range table.Topics {
		kept[t.ID.String()] = true
	}
	for _, d := range table.Definitions[resentKind] {
		if !kept[d.Name] {
			drops = append(drops, dropOf(d))
		}
	}
	return drops
}
