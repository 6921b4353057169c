package runner

// A sink without a merger cannot put a rejected change aside. It opens again without that change's topic, and after a backoff with it.

import (
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

// errWaits is in the chain of the error about a change that the target has rejected, and may accept later.
var errWaits = errors.New("waits")

// stuckError is an error at one record.
type stuckError struct {
	error
	at connect.Place
}

func (e stuckError) Unwrap() error { return e.error }

// heldTopics holds the topics with a rejected change, by name.
type heldTopics map[string]heldTopic

type heldTopic struct {
	stuck   stuckError
	backoff time.Duration
	until   time.Time // zero while it is retried
}

// without removes the partitions that are not read now, unless none would remain.
func (h heldTopics) without(parts []*part) []*part {
	held := func(p *part) bool { return !h[p.topic.Name].until.IsZero() }
	if rest := slices.DeleteFunc(slices.Clone(parts), held); len(rest) > 0 {
		return rest
	}
	return parts
}

// holdTopic reports whether the sink continues with its other topics after an error.
func (k *sink) holdTopic(err error) bool {
	stuck, ok := errors.AsType[stuckError](err)
	others := slices.ContainsFunc(k.parts, func(p *part) bool { return p.topic.Name != stuck.at.Topic })
	if !ok || !errors.Is(err, errWaits) || k.Plugin.Tables || !others {
		return false
	}
	wait := backoff.Policy{Min: time.Second, Max: toleranceTime}.Next(k.heldTopics[stuck.at.Topic].backoff)
	k.heldTopics[stuck.at.Topic] = heldTopic{stuck, wait, time.Now().Add(wait)}
	return true
}

// retryHeld returns errReopen when the backoff of a topic has ended.
func (k *sink) retryHeld() (err error) {
	for name, h := range k.heldTopics {
		if !h.until.IsZero() && !time.Now().Before(h.until) {
			h.until, err = time.Time{}, errReopen
			k.heldTopics[name] = h
		}
	}
	return err
}

// heldWarnings also forgets the changes that have been written, or whose topics are deleted.
func (k *sink) heldWarnings() (all []string) {
	for name, h := range k.heldTopics {
		_, exists := k.table.Topic(name)
		if !exists || slices.ContainsFunc(k.parts, func(p *part) bool { return p.name() == h.stuck.at.Partition && p.done > h.stuck.at.Offset }) {
			delete(k.heldTopics, name)
		} else {
			all = append(all, h.stuck.Error())
		}
	}
	slices.Sort(all)
	return all
}
