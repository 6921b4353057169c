package service

// A damaged partition with one replica is read-only, and takes no part in a cut. It needs none: its log does not change for as long as
// it shows the same view. So a backup that may be partial takes what can be read of it.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
)

// mayBeReadOnly takes the error of Term. It leaves out internal topics, which cannot be partial, and streams, whose pending erasures are
// unknown.
func mayBeReadOnly(r broker.LocalReplica, err error) bool {
	topic := r.Topic()
	return errors.Is(err, fault.CorruptRecord) && r.Ref() != nil && r.View() != nil &&
		topic != nil && !config.Reserved(topic.Name) && topic.Config.Stream == nil
}

// cutReadOnly takes the view as the cut, if a read-only replica has refused a BeginCut.
func (p *pin) cutReadOnly(cause error) {
	if v := p.View(); errors.Is(cause, fault.PolicyViolation) && mayBeReadOnly(p.LocalReplica, cause) && v != nil {
		p.cut, p.readOnly = &partition.Cut{View: v}, cause
	}
}

func (p *pin) uploadReadOnly(ctx context.Context, u *archive.Upload) (archive.Log, *backup.Missing, error) {
	if !u.SkipDamage {
		return archive.Log{}, nil, fault.New(fault.CorruptRecord, "%s", archive.MessageOf(p.readOnly))
	}
	l, err := u.Run(ctx)
	l.Epochs = slices.DeleteFunc(l.Epochs, func(e archive.Epoch) bool { return e.Start > l.End }) // they began in its damaged end
	switch {
	case err != nil:
		return l, nil, err
	case p.View() != p.cut.View:
		return l, nil, fault.New(fault.ConditionFailed, "it has been recovered or deleted meanwhile")
	case len(l.Epochs) > 0 && slices.ContainsFunc(l.Segments, func(s archive.Segment) bool { return s.Lost != "" && !s.Tiered }):
		return l, nil, nil
	}
	// Nothing shows what the log has lost, so its end is unknown.
	l, gap := p.uncut(backup.Unavailable)
	return l, gap, nil
}

// uncut describes a read-only partition like one without a leader.
func (p *pin) uncut(why backup.Reason) (archive.Log, *backup.Missing) {
	return archive.Log{Epochs: []archive.Epoch{{Epoch: 1}}}, &backup.Missing{
		Topic: p.Topic().Name, Partition: int(p.Partition().Partition), To: -1, Reason: why,
		Detail: fmt.Sprintf("%.500s", archive.MessageOf(p.readOnly)),
	}
}
