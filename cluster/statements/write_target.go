package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
)

// errGrown is a conflict, since the records must be placed anew.
var errGrown = caused{errors.New("the topic has got more partitions"), atomicwrite.ErrConflict}

// writeTarget is what a statement was bound to. That may change while the statement waits or runs.
type writeTarget struct {
	*binder
	into     sql.Source
	declared *source      // may be nil
	topic    broker.Topic // as of the last refresh
}

func (b *binder) writeTarget(into sql.Source) (t *writeTarget, err error) {
	t = &writeTarget{binder: b, into: into, declared: b.draft.sources[fold(into.Name)]}
	t.topic, err = b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: into.Topic})
	return t, err
}

// refresh takes the topic's present partitions. It fails if the target is no longer the same, or may no longer be written.
func (t *writeTarget) refresh() error {
	topic, err := t.now()
	if err == nil {
		t.topic = topic
	}
	return err
}

func (t *writeTarget) now() (broker.Topic, error) {
	topic, err := t.ports.Port.Topic(engineCaller, broker.TopicRef{Name: t.into.Topic})
	if errors.Is(err, fault.UnknownTopicOrPartition) || err == nil && (topic.ID != t.topic.ID || t.isRedefined()) {
		err = withState(serializationFailure, fault.New(fault.ConditionFailed, "nothing is written: %s was dropped or changed while the "+
			"statement ran", called(t.into)).WithHint("run the statement again"))
	}
	return topic, cmp.Or(t.checkCredentials(), t.need(access.Write, topicNamed(t.into.Topic)), err)
}

func (t *writeTarget) isRedefined() bool {
	was := t.declared
	if was == nil || was.Inferred { // it need not be stored
		return false
	}
	c, _ := t.engine.catalog()
	is := c.sources[fold(was.Name)]
	if is == nil || is == was {
		return is == nil
	}
	return definitionOf(is.Source) != definitionOf(was.Source) || !reflect.DeepEqual(is.Constraints, was.Constraints)
}

// current is the last check before records take effect. Error after a table's topic has grown: errGrown.
func (t *writeTarget) current(context.Context) error {
	topic, err := t.now()
	if err == nil && t.into.Table && len(topic.Partitions) != len(t.topic.Partitions) {
		return errGrown
	}
	return err
}

// newest is current with the metadata that this node has not got yet.
func (t *writeTarget) newest(ctx context.Context) error {
	if len(t.ports.Table().Members) > 1 {
		if err := t.engine.catchUp(ctx); err != nil {
			return err
		}
	}
	return t.current(ctx)
}

// newestIfKnown is newest for a plain INSERT, which also works while the metadata has no leader.
func (t *writeTarget) newestIfKnown(ctx context.Context) error {
	if t.into.Table && len(t.ports.Table().Members) > 1 {
		t.engine.tryCatchUp(ctx)
	}
	return t.current(ctx)
}

// sharesKeys reports whether another producer may choose the partitions of the same keys.
func (t *writeTarget) sharesKeys() bool {
	return t.into.Table && len(t.topic.Partitions) > 1 && (t.declared == nil || !t.declared.OwnsTopic)
}

// checkPartitioner refuses to give a new key a partition if another producer would give it a different one.
func (t *writeTarget) checkPartitioner(ctx context.Context) error {
	if !t.sharesKeys() {
		return nil
	}
	err := t.engine.writer.CheckPartitioner(ctx, t.topic)
	if errors.Is(err, atomicwrite.ErrOtherPartitioner) {
		return withState(notSupported, fault.New(fault.PolicyViolation, "%s cannot get a new key: %w, so the key could end up in two partitions",
			called(t.into), err).WithHint("add the row with that producer; UPDATE and DELETE of existing rows work"))
	}
	return err
}

// warnOfPartitioner is checkPartitioner for a plain INSERT, which 0.3.0 accepts.
func (t *writeTarget) warnOfPartitioner(ctx context.Context) (notes []string) {
	if !t.sharesKeys() || !t.engine.writer.HasOtherPartitioner(ctx, t.topic) {
		return nil
	}
	return []string{fmt.Sprintf("%sa key of %s may now be in two partitions, because %v; add rows with that producer, and change them "+
		"with UPDATE", warningPrefix, called(t.into), atomicwrite.ErrOtherPartitioner)}
}
