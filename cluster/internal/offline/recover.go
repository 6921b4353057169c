package offline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/engine/dirlock"
)

// Recovery and its parts are described at the types of the same names in package cluster.
type Recovery struct {
	ClusterID        string
	Members, Removed []record.MemberID
	Partitions       []RecoveredPartition
	Aborted          []AbortedTransaction
	Rewound          []RewoundOffset
	SetAside         []string
}

// RecoveredPartition is the replica that a partition continues with.
type RecoveredPartition struct {
	Topic          string
	Partition      record.Partition
	Member         record.MemberID
	End            record.Offset
	Empty, Damaged bool
	GivenUp        string
}

// AbortedTransaction was open in a partition, unknown to its coordinator.
type AbortedTransaction struct {
	Topic     string
	Partition record.Partition
	Producer  record.ProducerID
	From      record.Offset
}

// RewoundOffset is a committed offset that was moved back to the end of its partition.
type RewoundOffset struct {
	Group, Topic string
	Partition    record.Partition
	From, To     record.Offset
}

// Recover implements cluster.Recover, and with older cluster.RecoverOlderCopy.
//
//  1. Plan: take the metadata of the most advanced survivor, and choose a replica for each partition. Nothing is written.
//  2. Mark every directory as recovering, so that none starts after an interruption.
//  3. Repair the chosen replicas from the others, and make the logs consistent with each other (reconcile).
//  4. Write the new metadata, with a new cluster id and the losses, to every survivor. Delete the state stores.
//  5. Give every directory the new id, which ends its recovering.
//
// Example: of nodes 1 to 5, only 2 and 4 are left. orders/0 was on 1, 2 and 4: it continues with node 4's replica if that is further
// ahead. orders/1 was on 1, 3 and 5, and starts empty. Both are recorded as losses, since node 1 may have had more.
//
// A run that is interrupted in step 5 leaves directories with two cluster ids. The next run then only finishes that step.
func Recover(ctx context.Context, dirs []string, execute, older bool) (_ Recovery, err error) {
	r := &recovery{older: older, best: map[record.TopicPartition]meta.Survivor{}, ends: map[string][]record.Offset{}}
	defer func() { err = errors.Join(err, r.close()) }()
	for _, dir := range dirs {
		if err := r.open(dir); err != nil {
			return Recovery{}, err
		}
	}
	if done := slices.IndexFunc(r.survivors, func(s *survivor) bool { return !s.file.Recovering() }); done >= 0 && r.mixed() {
		return r.finishInterrupted(r.survivors[done], execute)
	}
	if err := r.plan(ctx); err != nil || !execute {
		return r.Recovery, err
	}
	err = r.execute(ctx)
	return r.Recovery, err
}

// recovery is a Recovery in progress.
type recovery struct {
	Recovery
	older     bool        // see RecoverOlderCopy
	survivors []*survivor // ascending by node
	machine   *meta.Machine
	metadata  state.Tail // of the best replica
	best      map[record.TopicPartition]meta.Survivor
	ends      map[string][]record.Offset // by topic

	consolidations []consolidation // one for each partition
	losses         []meta.Loss
}

// survivor is a data directory that is open.
type survivor struct {
	dir   string
	id    membership.Identity
	lock  *dirlock.Lock
	file  *membership.Directory
	store *engine.Store
}

func (r *recovery) open(dir string) (err error) {
	if err := datadir.Check(dir); err != nil {
		return err
	}
	s := &survivor{dir: dir}
	if s.lock, err = datadir.Lock(dir); err != nil {
		return err
	}
	r.survivors = append(r.survivors, s)
	if s.file, err = membership.OpenToRecover(dir); err != nil {
		return err
	}
	s.id = s.file.Identity()
	if other := r.of(s.id.Member); other != s {
		return fault.New(fault.InvalidRequest, "%s and %s are both of node %d", other.dir, dir, s.id.Member).WithHint("name the newer one")
	}
	slices.SortFunc(r.survivors, func(a, b *survivor) int { return cmp.Compare(a.id.Member, b.id.Member) })
	s.store, err = openStopped(dir)
	if err != nil {
		return fmt.Errorf("open the log in %s: %w", dir, err)
	}
	return nil
}

// of is the directory of a node; nil without one.
func (r *recovery) of(m record.MemberID) *survivor {
	if at := slices.IndexFunc(r.survivors, func(s *survivor) bool { return s.id.Member == m }); at >= 0 {
		return r.survivors[at]
	}
	return nil
}

func (r *recovery) close() (err error) {
	for _, s := range r.survivors {
		if s.store != nil {
			err = errors.Join(err, s.store.Close())
		}
		err = errors.Join(err, s.lock.Release())
	}
	return err
}

// mixed reports whether the directories name more than one cluster.
func (r *recovery) mixed() bool {
	return slices.ContainsFunc(r.survivors, func(s *survivor) bool { return s.id.Cluster != r.survivors[0].id.Cluster })
}

// candidate is a replica of a log in a survivor.
type candidate struct {
	on      *survivor
	id      record.ReplicaID
	tail    state.Tail
	end     record.Offset
	machine partition.Machine
	err     error // why it cannot be replayed
	gaps    int   // damaged ranges that no other replica can fill
}

// examine replays a replica as if it were the whole group, and writes nothing. It is nil where the survivor has no such log.
func examine(on *survivor, id record.ReplicaID, topic *placement.Topic) *candidate {
	tail, rows, err := on.store.Load(id)
	if err != nil || tail.First <= 1 {
		return nil
	}
	c := &candidate{on: on, id: id, tail: tail, end: -1}
	if newMachine := directory.MachineOf(topic); newMachine != nil {
		c.machine = newMachine()
	}
	l, err := openOffline(on.store, partition.Config{ID: id, Tail: tail, Rows: rows, Machine: c.machine, RecoveredIn: tail.Term + 1}, false)
	if c.err = err; err == nil {
		c.end = l.view.LogEnd
	}
	return c
}

// bestOf is the most advanced undamaged replica, or a damaged one if there is no other; nil if there is none at all. term is the
// newest that any of them knows.
func bestOf(all []*candidate) (best *candidate, term uint64) {
	for _, c := range all {
		if c == nil {
			continue
		}
		term = max(term, c.tail.Term)
		if best == nil || c.beats(best) {
			best = c
		}
	}
	return best, term
}

// beats prefers a replica that can be replayed, then the one that raft would elect, then the one with fewer gaps.
func (c *candidate) beats(other *candidate) bool {
	if replays := c.err == nil; replays != (other.err == nil) {
		return replays
	}
	byLog := cmp.Or(cmp.Compare(c.tail.LastTerm, other.tail.LastTerm), cmp.Compare(c.tail.Last, other.tail.Last))
	return cmp.Or(byLog, cmp.Compare(other.gaps, c.gaps)) > 0
}

func (r *recovery) plan(ctx context.Context) error {
	if err := r.readMetadata(); err != nil {
		return err
	}
	t := r.machine.Table()
	for _, m := range t.MembersByID() {
		if r.of(m.ID) == nil {
			r.Removed = append(r.Removed, m.ID)
		}
	}
	for _, topic := range t.TopicsByName() {
		for n := range topic.Partitions {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := r.planPartition(ctx, topic, record.Partition(n)); err != nil {
				return fmt.Errorf("examine %s/%d: %w", topic.Name, n, err)
			}
		}
	}
	return nil
}

// readMetadata takes the metadata from the most advanced survivor, and rejects a recovery that is not needed.
func (r *recovery) readMetadata() error {
	if len(r.survivors) == 0 || r.mixed() {
		return fault.New(fault.InvalidRequest, "the data directories are not of one cluster").WithHint("name those of its surviving nodes")
	}
	var all []*candidate
	for _, s := range r.survivors {
		all, r.Members = append(all, examine(s, s.id.Metadata, nil)), append(r.Members, s.id.Member)
	}
	best, term := bestOf(all)
	if best == nil || best.err != nil {
		return fault.New(fault.CorruptRecord, "no directory has a metadata log that can be read").
			WithHint("millstream doctor says what is damaged, and millstream debug dump-log prints the records")
	}
	r.machine, r.metadata = best.machine.(*meta.Machine), best.tail
	r.metadata.Term = term
	for _, s := range r.survivors {
		if r.machine.Table().Members[s.id.Member] == nil {
			return fault.New(fault.InvalidRequest, "%s is of node %d, which is not part of the cluster", s.dir, s.id.Member).
				WithHint("leave it out")
		}
	}
	voters, err := partition.VotersOf(best.tail)
	have := len(slices.DeleteFunc(slices.Clone(all), func(c *candidate) bool {
		return c == nil || c.err != nil || c.on.file.Recovering() || !slices.Contains(voters, c.id)
	}))
	if err == nil && !r.older && have > len(voters)/2 {
		err = fault.New(fault.InvalidRequest, "these nodes are %d of the %d that vote about the metadata: they need no recovery",
			have, len(voters)).
			WithHint("start them, and replace the others; millstream topic recover is for a single partition, and --older-copy for a snapshot")
	}
	return err
}

func (r *recovery) execute(ctx context.Context) error {
	for _, s := range r.survivors {
		if err := s.file.BeginRecovery(); err != nil {
			return err
		}
		for _, d := range s.store.Damaged() {
			if err := s.store.Accept(d.Class); err != nil {
				return fmt.Errorf("accept the loss of class %s in %s: %w", d.Class, s.dir, err)
			}
		}
	}
	for _, c := range r.consolidations {
		folders, err := c.execute(ctx)
		if err != nil {
			return err
		}
		r.SetAside = append(r.SetAside, folders...)
	}
	index := r.metadata.Last + 1
	r.machine.Recover(meta.Recovery{
		ClusterID: archive.RecoveredClusterID(), Index: index, Members: r.Members,
		Survivor: func(tp record.TopicPartition) meta.Survivor { return r.best[tp] },
	})
	t := r.machine.Table()
	if err := r.reconcile(ctx, t); err != nil {
		return err
	}
	if err := r.recordLosses(); err != nil {
		return fmt.Errorf("record the losses: %w", err)
	}
	var replicas []record.ReplicaID
	for _, m := range t.MembersByID() {
		replicas = append(replicas, m.Metadata)
	}
	tail, rows := partition.Founding(index, r.metadata.Term+meta.TermGap, replicas[:1], replicas[1:], r.machine.Snapshot())
	for i, s := range r.survivors {
		if err := writeNow(s.store, state.ClassMeta, state.Write{Replica: replicas[i], By: 1, Tail: tail, Carried: rows}); err != nil {
			return fmt.Errorf("write the metadata in %s: %w", s.dir, err)
		}
		// State stores may be ahead of their recovered changelogs.
		if err := os.RemoveAll(filepath.Join(s.dir, datadir.StateFolder)); err != nil {
			return err
		}
	}
	return r.enter(t)
}

// enter makes the directories nodes of the recovered cluster. It is the last step: all else is durable by then.
func (r *recovery) enter(t *placement.Table) error {
	for _, s := range r.survivors {
		var others []membership.Neighbour
		for _, m := range t.MembersByID() {
			if m.ID != s.id.Member {
				others = append(others, membership.Neighbour{Member: m.ID, Address: m.Link})
			}
		}
		if !s.file.Recovering() {
			continue
		}
		if err := s.file.EndRecovery(t.ClusterID, t.Members[s.id.Member].Metadata, others); err != nil {
			return err
		}
	}
	r.ClusterID = t.ClusterID
	return nil
}

// finishInterrupted completes a recovery that has finished in one directory only.
func (r *recovery) finishInterrupted(done *survivor, execute bool) (Recovery, error) {
	t, err := readTable(done.store, done.id.Metadata)
	if err != nil {
		return Recovery{}, err
	}
	for _, s := range r.survivors {
		is := t.Members[s.id.Member]
		if is == nil || s.id.Cluster != t.ClusterID && (!s.file.Recovering() || examine(s, is.Metadata, nil) == nil) {
			return Recovery{}, fault.New(fault.InvalidRequest, "%s and %s are not of one cluster", done.dir, s.dir).
				WithHint("name the directories of its surviving nodes")
		}
		r.Members = append(r.Members, s.id.Member)
	}
	if execute {
		err = r.enter(t)
	}
	return r.Recovery, err
}
