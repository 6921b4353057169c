package offline

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/metadata"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Backups is a location of backups.
type Backups struct {
	URL      string
	Opener   objectstore.Opener // also opens the object store of the new cluster
	Encrypts bool
}

// Restore implements cluster.BackupStore.Restore. Each node restores its own directory, and all derive the same metadata from the
// backup, the options and the cluster id. The metadata log is written last, and the node's identity after it: a directory without that
// does not start.
func Restore(ctx context.Context, b Backups, o backup.RestoreOptions) (_ backup.Restored, err error) {
	if err := checkRestoreOptions(o); err != nil {
		return backup.Restored{}, err
	}
	r := &restoration{options: o}
	r.Source, r.HasObjectStore, r.Encrypts = o.Source, o.ObjectStoreURL != "", b.Encrypts
	r.Node, r.Transfer = record.MemberID(max(o.Node, 1)), archive.NewTransfer(o.Rate, o.Progress)
	if o.ObjectStoreURL != "" {
		if r.Remote, err = b.Opener.Open(o.ObjectStoreURL); err != nil {
			return backup.Restored{}, err
		}
		defer func() { _ = r.Remote.Close() }() // it only releases connections
	}
	store, err := b.Opener.Open(b.URL)
	if err != nil {
		return backup.Restored{}, err
	}
	defer func() { _ = store.Close() }()
	if err := r.run(ctx, store); err != nil {
		return backup.Restored{}, err
	}
	return r.Result(), nil
}

func checkRestoreOptions(o backup.RestoreOptions) error {
	for i, address := range o.Nodes {
		if _, _, err := net.SplitHostPort(address); err != nil || slices.Index(o.Nodes, address) < i {
			return fault.New(fault.InvalidRequest, "node address %q is not HOST:PORT, or is named twice", address)
		}
	}
	switch {
	case o.DataDir == "":
		return fault.New(fault.InvalidRequest, "a restore needs a data directory")
	case o.Node < 0 || o.Node > max(len(o.Nodes), 1) || o.Node == 0 && len(o.Nodes) > 1:
		return fault.New(fault.InvalidRequest, "there is no node %d among %d addresses", o.Node, len(o.Nodes)).
			WithHint("say with --node which of --nodes this one is, from 1")
	case o.Node > 1 && o.ClusterID == "":
		return fault.New(fault.InvalidRequest, "node %d needs the id of the new cluster", o.Node).
			WithHint("begin with node 1, which prints the --cluster-id for the others")
	}
	return archive.CheckPatterns(o.Exclude)
}

// restoration is a Restore in progress.
type restoration struct {
	archive.Plan
	options  backup.RestoreOptions
	metadata *meta.Machine
}

func (r *restoration) run(ctx context.Context, store objectstore.Store) (err error) {
	dir := r.options.DataDir
	r.Store = store
	if r.Manifest, err = r.Transfer.Open(ctx, store, r.options.ID); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make data directory: %w", err)
	}
	lock, err := datadir.Lock(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	if err := r.plan(ctx); err != nil {
		return err
	}
	if r.options.Planned != nil {
		r.options.Planned(r.Result())
	}
	if err := r.writeLogs(ctx); err != nil {
		return r.Failed(err)
	}
	if n := r.Aborted.Load(); n > 0 {
		r.Note("transactions that were open at the time of the backup are aborted (markers on this node: %d)", n)
	}
	var others []membership.Neighbour
	for _, m := range r.metadata.Table().MembersByID() {
		if m.ID != r.Node {
			others = append(others, membership.Neighbour{Member: m.ID, Address: m.Link})
		}
	}
	return membership.EndRestore(dir, membership.Identity{Cluster: r.ClusterID, Member: r.Node, Metadata: record.ReplicaID(r.Node)}, others)
}

// plan decides what to write, and prepares the directory for it.
func (r *restoration) plan(ctx context.Context) error {
	dir := r.options.DataDir
	interrupted, err := membership.CheckRestorable(dir)
	if err != nil {
		return err
	}
	if err := membership.BeginRestore(dir, interrupted); err != nil {
		return err
	}
	r.Checkpoint, r.SaveCheckpoint = membership.RestoreCheckpoint(dir)
	if err := r.ForCluster(ctx, r.options.Exclude); err != nil {
		return r.Failed(err)
	}
	if err := r.nameCluster(interrupted); err != nil {
		return errors.Join(err, r.SaveCheckpoint(nil)) // node 1 may have found newer damage
	}
	if err := r.refound(); err != nil {
		return err
	}
	if interrupted != "" && interrupted != r.ClusterID && r.Remote != nil {
		r.Note("the restore has started over; unless cluster %s runs elsewhere, delete its objects in %s", interrupted, r.Remote.URL(""))
	}
	if err := membership.BeginRestore(dir, r.ClusterID); err != nil {
		return err
	}
	resumed, err := membership.ResumeRestore(dir, fmt.Sprintln(r.ClusterID, r.Node, r.options.ObjectStoreURL))
	if resumed {
		r.NoteResumed()
	}
	return err
}

// nameCluster keeps the id of an interrupted restore, which other nodes and copied objects may have already.
func (r *restoration) nameCluster(interrupted string) error {
	candidates := []string{r.options.ClusterID}
	if r.options.ClusterID == "" {
		candidates = []string{interrupted, r.Manifest.NewClusterID(r.options, r.Fingerprint(), time.Now())}
	}
	for _, id := range candidates {
		if ms, ok := r.Manifest.RestoredAt(id, r.options, r.Fingerprint()); ok {
			r.ClusterID, r.NowMs, r.Began = id, ms, time.UnixMilli(ms)
			return nil
		}
	}
	return fault.New(fault.InvalidRequest, "cluster id %.40q is not that of a restore of backup %s with these options and missing records",
		r.options.ClusterID, r.Manifest.ID).
		WithHint("give every node the build, --id, --nodes, --local, --no-expiry, --exclude, --key-file and --allow-partial of node 1; " +
			"if objects were damaged or repaired since its restore, begin again there")
}

// refound turns the backup's metadata into that of the new cluster.
func (r *restoration) refound() error {
	r.metadata = meta.New()
	if err := r.metadata.Restore(r.Manifest.Metadata); err != nil {
		return err
	}
	changes, err := r.Refounding()
	if err != nil {
		return err
	}
	changes.Links = r.options.Nodes
	changes.Body = func(d definition.Definition) ([]byte, error) {
		body, paused, err := worker.PausedBody(d)
		if paused {
			r.Note("connector %s is paused; millstream connect resume starts it", d.Name)
		}
		return body, err
	}
	for _, e := range lake.Entries(r.metadata.Table(), "") {
		r.Note("Iceberg table %q is not restored; the original's files are in %s", e.Name, e.Location)
	}
	if err := r.metadata.Refound(changes); err != nil {
		return err
	}
	return repair.KeepRestored(r.options.DataDir, r.metadata.Table(), changes.Losses)
}

func (r *restoration) writeLogs(ctx context.Context) (err error) {
	store, err := engine.Open(engine.Options{Dir: filepath.Join(r.options.DataDir, datadir.LogFolder), BallastBytes: -1})
	if err != nil {
		return fmt.Errorf("create the log in %s: %w", r.options.DataDir, err)
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	r.Logs = store
	t := r.metadata.Table()
	var jobs []archive.Job
	for _, topic := range t.TopicsByName() {
		if !topic.Restoring {
			jobs = append(jobs, r.Jobs(topic.Name, topic, directory.MachineOf(topic))...)
		}
	}
	if err := r.Transfer.Run(ctx, jobs); err != nil {
		return err
	}
	var replicas []record.ReplicaID
	for _, m := range t.MembersByID() {
		replicas = append(replicas, record.ReplicaID(m.ID))
	}
	voters := meta.ReplicasThatFit(metadata.MinSafeNodes, len(replicas)) // the controller adds more in a larger cluster
	tail, rows := partition.Founding(t.Version, 1, replicas[:voters], replicas[voters:], r.metadata.Snapshot())
	return writeNow(store, state.ClassMeta, state.Write{Replica: record.ReplicaID(r.Node), By: 1, Tail: tail, Carried: rows})
}
