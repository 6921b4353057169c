package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// Plan decides what a restore writes and what it leaves out. Set the Store, Transfer and Manifest of Download, and call ForCluster
// or ForTopic once.
type Plan struct {
	Download
	Settings

	Encrypts bool // the restore of a cluster has keys, and encrypts what it uploads

	// Checkpoint is what an interrupted plan has last passed to SaveCheckpoint, or empty. Both matter only with AllowPartial.
	Checkpoint     []byte
	SaveCheckpoint func([]byte) error

	Missing  []backup.Missing
	Withheld map[string]string       // the topics that ForCluster leaves unwritten, each with the risk of serving it; empty if only excluded
	Offsets  map[string]GroupOffsets // by topic, of those that the plan has needed

	archived bool // some of Missing could be retrieved
}

// GroupOffsets are the committed offsets of one topic, by group.
type GroupOffsets map[string][]group.Committed

// ForCluster plans the restore of all topics but the excluded ones. It blocks.
func (p *Plan) ForCluster(ctx context.Context, exclude []string) error {
	all := p.Manifest.Table.TopicsByName()
	for _, pattern := range exclude {
		if !slices.ContainsFunc(all, func(t *placement.Topic) bool { return Excludes([]string{pattern}, t.Name) }) {
			return fault.New(fault.InvalidRequest, "no topic of backup %s matches %.300q", p.Manifest.ID, pattern).WithHint("correct --exclude")
		}
	}
	if err := p.noteComplete(ctx); err != nil {
		return err
	}
	p.Withheld = map[string]string{}
	p.Missing, _ = p.Manifest.withheld()
	for i, m := range p.Missing {
		if Excludes(exclude, m.Topic) {
			p.Missing[i].Reason = backup.Excluded
		} else if err := p.checkAllowed(m); err != nil {
			return err
		}
	}
	var wanted []*placement.Topic
	for _, topic := range all {
		switch {
		case topic.Restoring:
			if TopicStateOf(p.Manifest.Table, topic).Withheld {
				p.Withheld[topic.Name] = "an earlier restore had withheld it, so the backup has none of its records"
			}
		case Excludes(exclude, topic.Name):
			p.exclude(topic.Name)
		default:
			wanted = append(wanted, topic)
		}
	}
	if err := p.findMissing(ctx, wanted); err != nil {
		return err
	}
	if err := p.loadQueues(ctx); err != nil || len(p.Missing) == 0 {
		return err
	}
	lacks := p.missingByTopic()
	if err := p.loadOffsets(ctx, func(topic string) bool { return lacks[topic] != nil }); err != nil {
		return err
	}
	for _, topic := range wanted {
		if risk := p.risk(topic, lacks); risk != "" {
			p.Withheld[topic.Name] = risk
		}
	}
	p.noteLosses(lacks)
	return nil
}

// noteComplete names the cluster's newest complete backup, if a partial one was chosen only because it is newer.
func (p *Plan) noteComplete(ctx context.Context) error {
	if p.ID != "" || p.Manifest.Summary().Partial == nil {
		return nil
	}
	return p.Transfer.Retry(ctx, func() error {
		all, err := List(ctx, p.Store)
		for _, s := range slices.Backward(all) {
			if s.Cluster == p.Manifest.Table.ClusterID && s.Partial == nil {
				p.Note("the newest backup is partial; --id %s restores the newest complete one, as of %s", s.ID, s.Time.Format(time.RFC3339))
				break
			}
		}
		return err
	})
}

func (p *Plan) exclude(topic string) {
	p.Withheld[topic] = ""
	first := len(p.Missing)
	for n, l := range p.Manifest.Topics[topic] {
		p.Missing = append(p.Missing, backup.Missing{Topic: topic, Partition: n, From: int64(l.Start), To: int64(l.End), Reason: backup.Excluded})
	}
	for _, m := range p.Manifest.Missing {
		if m.Topic == topic {
			p.Missing[first+m.Partition].From = min(p.Missing[first+m.Partition].From, m.From)
		}
	}
}

// ForTopic plans the restore of one topic, and with groups reads its Offsets. It blocks.
func (p *Plan) ForTopic(ctx context.Context, topic *placement.Topic, groups bool) error {
	if slices.ContainsFunc(p.Manifest.Missing, func(m backup.Missing) bool { return m.Topic == topic.Name && m.Reason == backup.Excluded }) {
		return fault.New(fault.UnknownTopicOrPartition, "topic %s was excluded from backup %s", topic.Name, p.Manifest.ID).
			WithHint("name another backup with --id; if none has it, delete a withheld topic and create it again")
	}
	wanted := []*placement.Topic{topic}
	for name, needed := range map[string]bool{config.QueuesTopic: true, config.OffsetsTopic: groups} {
		if internal := p.Manifest.Table.Topics[name]; needed && internal != nil && internal.Internal {
			wanted = append(wanted, internal)
		}
	}
	if err := p.findMissing(ctx, wanted); err != nil {
		return err
	}
	if err := p.loadQueues(ctx); err != nil {
		return err
	}
	if groups {
		if err := p.loadOffsets(ctx, func(name string) bool { return name == topic.Name }); err != nil {
			return err
		}
	}
	lacks := p.missingByTopic()
	if risk := p.risk(topic, lacks); risk != "" {
		p.Note("topic %s is served although %s", topic.Name, risk)
	}
	p.noteLosses(lacks)
	return nil
}

// findMissing lists what the backup never had of the topics, and what cannot be read now. Only AllowPartial permits either.
func (p *Plan) findMissing(ctx context.Context, topics []*placement.Topic) (err error) {
	if id := p.Manifest.predecessor; id != "" {
		p.Note("this backup is of a restored or recovered cluster; if that was a rehearsal, restore its original with --id %s", id)
	}
	for _, m := range p.Manifest.Missing {
		if !slices.Contains(topics, p.Manifest.Table.Topics[m.Topic]) {
			continue
		}
		if err := p.checkAllowed(m); err != nil {
			return err
		}
		p.Missing = append(p.Missing, m)
	}
	if p.Gaps = map[string]map[int]Gaps{}; p.AllowPartial {
		err = p.survey(ctx, topics)
	} else {
		err = p.probe(ctx, topics)
	}
	maps.DeleteFunc(p.Gaps, func(_ string, gaps map[int]Gaps) bool { return len(gaps) == 0 })
	slices.SortFunc(p.Missing, func(a, b backup.Missing) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
	return err
}

// IsWhole reads all records of a topic, and reports whether none is missing or unreadable. It blocks.
func (p *Plan) IsWhole(ctx context.Context, topic *placement.Topic) bool {
	if slices.ContainsFunc(p.Manifest.Missing, func(m backup.Missing) bool { return m.Topic == topic.Name }) {
		return false
	}
	for n, l := range p.Manifest.Topics[topic.Name] {
		for _, s := range l.Segments {
			if verifySegment(ctx, p.Store, s.Ref(PartitionOf(topic, n)), p.Transfer) != nil {
				return false
			}
		}
	}
	return true
}

func (p *Plan) checkAllowed(m backup.Missing) error {
	if m.Reason == backup.Excluded || p.AllowPartial {
		return nil
	}
	return fault.New(fault.InvalidRequest, "backup %s is partial, and lacks %s", p.Manifest.ID, m).
		WithHint("name a complete one with --id, which millstream backup ls shows, or accept this one with --allow-partial")
}

func (p *Plan) missingByTopic() map[string][]backup.Missing {
	lacks := map[string][]backup.Missing{}
	for _, m := range p.Missing {
		lacks[m.Topic] = append(lacks[m.Topic], m)
	}
	return lacks
}

// Fingerprint identifies what the plan leaves out of the backup, and whether it encrypts. It is empty if it does neither.
func (p *Plan) Fingerprint() string {
	if len(p.Gaps)+len(p.Withheld) == 0 && !p.Encrypts {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, p.Gaps, p.Withheld, p.Encrypts))) // fmt sorts maps
}

// Failed takes the error of a restore. After damage that the survey has not seen, the next one must read everything again.
func (p *Plan) Failed(err error) error {
	if !p.AllowPartial || !strings.Contains(err.Error(), partialHint) { // the error of another node has lost its causes
		return err
	}
	if err := p.SaveCheckpoint(nil); err != nil {
		return err
	}
	return fmt.Errorf("an object has changed during the restore, so run it again: %w", err)
}

// NoteResumed tells the operator that the restore continues one that began earlier.
func (p *Plan) NoteResumed() {
	p.Note("an interrupted restore was resumed; retention counts from its start at %s", p.Began.UTC().Format(time.RFC3339))
}

// Result describes the restore.
func (p *Plan) Result() backup.Restored {
	return backup.Restored{
		Backup: p.Manifest.Summary(), ClusterID: p.ClusterID, Notes: p.Notes, Missing: p.Missing, Withheld: slices.Sorted(maps.Keys(p.Withheld)),
	}
}

// loadQueues reads the rows of all streams and queues at the cut.
func (p *Plan) loadQueues(ctx context.Context) error {
	p.Queues = queuestate.New()
	if topic := p.Manifest.Table.Topics[config.QueuesTopic]; topic == nil || !topic.Internal {
		return nil
	}
	for n := range p.Manifest.Topics[config.QueuesTopic] {
		if err := p.replay(ctx, config.QueuesTopic, n, p.Queues); err != nil {
			return err
		}
	}
	return nil
}

// loadOffsets reads the committed offsets of some topics, with those of decided transactions.
func (p *Plan) loadOffsets(ctx context.Context, wanted func(topic string) bool) error {
	p.Offsets = map[string]GroupOffsets{}
	for n := range p.Manifest.Topics[config.OffsetsTopic] {
		machine := group.New()
		if err := p.replay(ctx, config.OffsetsTopic, n, machine); err != nil {
			return err
		}
		for _, g := range machine.Query(group.List{}).([]group.Listed) {
			for _, c := range machine.Query(group.Question{Group: g.Group}).(group.Answer) {
				if !wanted(c.Topic) || c.Offset < 0 {
					continue
				}
				if p.Offsets[c.Topic] == nil {
					p.Offsets[c.Topic] = GroupOffsets{}
				}
				p.Offsets[c.Topic][g.Group] = append(p.Offsets[c.Topic][g.Group], c)
			}
		}
	}
	return nil
}

// replay gives a machine the state that it would have in a restored replica.
func (p *Plan) replay(ctx context.Context, topic string, n int, machine partition.Machine) error {
	r := p.reader(topic, n)
	c := partition.RebuildConfig{Start: r.Start, Machine: machine}
	if _, _, err := r.rebuild(ctx, c, r.Segments, func(state.Write) error { return nil }); err != nil {
		return withRemedy(fmt.Errorf("read %s/%d: %w", topic, n, err))
	}
	return nil
}
