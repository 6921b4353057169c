package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/damage"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/engine/freespace"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

// Config is what Open needs. All fields are required.
type Config struct {
	Dir         string // the data directory
	BucketBytes int64
	StateBytes  int64
	AcceptLoss  bool
	InCluster   bool             // other nodes may have the same logs
	Written     record.ReplicaID // see membership.Directory.Written

	Plan    memory.Plan
	Table   func() *placement.Table // nil at first, then empty until the metadata is read
	OnFence func(error)             // hears of the disk error that stops all writes, also during Open
	Disk    *DiskWatch
	Metrics *observe.Metrics

	Logger, StoreLogger *slog.Logger
	Now                 func() time.Time
}

// Storage is the open stores of a node.
type Storage struct {
	Log    *engine.Store
	Reader *damage.Store // Log as readers and replicas see it
	Damage *damage.Log
	Losses *repair.LossFile
	States *statedb.States // the rows of stream tasks

	c           Config
	fenced      atomic.Bool  // a disk error has stopped all writes
	volumeBytes atomic.Int64 // 0 until it is measured
}

// Open opens the log and the state databases. It blocks on the disk. After an error nothing is left open.
func Open(c Config) (_ *Storage, err error) {
	s := &Storage{c: c, Damage: damage.NewLog(c.Logger, damage.ByID)}
	s.Log, err = engine.Open(engine.Options{
		Dir: filepath.Join(c.Dir, datadir.LogFolder), Logger: c.StoreLogger, BucketBytes: c.BucketBytes,
		Observer: c.Disk.observer(), ReadCache: c.Plan.ReadCache, OpenEmptied: c.AcceptLoss, Reached: repair.Reached(c.Dir),
		EntryCache: c.Plan.EntryCache, EntryCacheRoom: c.Plan.EntryCacheRoom,
		OnFence: func(err error) {
			s.fenced.Store(true)
			c.OnFence(err)
			c.Logger.Error("store fenced: nothing more is written; restart the node", "err", err)
		},
	})
	if err != nil {
		return nil, fmt.Errorf("open the log in %s: %w", c.Dir, err)
	}
	s.Reader = &damage.Store{LogStore: s.Log, Damage: s.Damage}
	for _, step := range []func() error{s.noteLosses, s.judgeDamage, s.openStates} {
		if err := step(); err != nil {
			return nil, errors.Join(err, s.CloseLog())
		}
	}
	return s, nil
}

func (s *Storage) openStates() (err error) {
	c := s.c
	s.States, err = statedb.OpenStates(statedb.Options{
		Dir: filepath.Join(c.Dir, datadir.StateFolder), Logger: c.Logger, MemoryBytes: c.StateBytes,
		Counts: func(name string) *statedb.Counts { return c.Metrics.State(AppOf(name)) }, MaxAwake: c.Plan.StateDatabases(),
		MaxCompacting: c.Plan.StateCompactions(), UrgentPrefix: streams.CachePrefix,
		MayWriteBehind: func() bool { return meta.KnowDatabaseTypes(c.Table()) == nil }, // both came with 0.4.0
	})
	if err != nil {
		return fmt.Errorf("open the state of tasks in %s: %w", c.Dir, err)
	}
	return nil
}

// CloseLog closes the log, and tells the next start whether all was synced. Close States before it.
func (s *Storage) CloseLog() error {
	err := s.Log.Close()
	s.noteStop(err == nil && !s.fenced.Load())
	return err
}

// Volume tells where the logs are, and how much its volume holds and takes.
func (s *Storage) Volume() (path string, total, usable int64) {
	_, size, err := freespace.Of(s.c.Dir)
	if err != nil || size == 0 {
		return s.c.Dir, -1, -1
	}
	return s.c.Dir, size, s.Log.Free()
}

// MeasureVolume updates VolumeBytes. It blocks on the disk.
func (s *Storage) MeasureVolume() {
	_, total, _ := s.Volume()
	s.volumeBytes.Store(max(total, 0))
}

// VolumeBytes is the size of the volume at the last MeasureVolume, or 0. It does not touch the disk, which may hang.
func (s *Storage) VolumeBytes() int64 { return s.volumeBytes.Load() }

// Explain adds what the stores know to an error of the start: that the volume is full.
func (s *Storage) Explain(err error) error {
	if s.Log.Free() <= 0 {
		return fault.New(fault.DiskFull, "the volume of %s is full: %w", s.c.Dir, err).
			WithHint("free space on it and start again; nothing is lost")
	}
	return err
}
