package status

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/clocks"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/cluster/internal/tieredstore"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"
	"github.com/millstream-io/millstream/cluster/observe/sampler"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Config is what a Reporter knows from the beginning of the start. All fields are required.
type Config struct {
	Memory  *memory.Budget
	Notes   func() []string // those that do not wait for the end of the start
	Closing func() bool
	Now     func() time.Time
}

// Parts are those of a node that has opened its stores. Peers may be nil.
type Parts struct {
	Self      record.MemberID
	ClusterID string
	System    *actors.System
	Table     func() *placement.Table
	Storage   *storage.Storage
	Directory *directory.Directory
	Peers     *peers.Peers
	Clocks    *clocks.Tracker
	Remote    *tieredstore.Store
	Repairs   *repair.Service
	Probes    *probe.Prober

	Protection *protection.Protection
}

// Services are what a ready node has beside its Parts. Connect may be nil.
type Services struct {
	Broker  *broker.Broker
	Apps    *host.Host
	Workers *workerapps.Service
	Calls   *calls.Service
	Connect *worker.Worker
	Sampler *sampler.Sampler

	Backups        *service.Service
	BackupInterval time.Duration
	WaitingJobs    func() int
	SecurityNotes  func() []string
}

// Reporter says how a node is. It is safe for concurrent use, also during the start: the HTTP listener opens first.
type Reporter struct {
	c        Config
	stage    atomic.Pointer[string]   // of the start
	fence    atomic.Pointer[error]    // why the store takes no more writes
	parts    Parts                    // read by others only after the node has connected, or is ready
	services atomic.Pointer[Services] // nil until the node is ready

	inSync        atomic.Bool // since the start, all its replicas have kept up with their leaders once
	scrubbedBytes atomic.Uint64
	scrubbedMs    atomic.Int64 // when the last pass ended, since 1970; 0 before the first
}

// New returns the reporter of a node that is starting.
func New(c Config) *Reporter { return &Reporter{c: c} }

// Reached notes how far the start is.
func (r *Reporter) Reached(stage string) { r.stage.Store(&stage) }

// Attach must precede the node's first message to or from another.
func (r *Reporter) Attach(p Parts) { r.parts = p }

// SetReady ends the start.
func (r *Reporter) SetReady(s Services) { r.services.Store(&s) }

// Ready reports whether the start is over. What it has set may then be read by any goroutine.
func (r *Reporter) Ready() bool { return r.services.Load() != nil }

// Connect is nil without connectors, and until the node is ready: what starts before them may ask at any time.
func (r *Reporter) Connect() *worker.Worker {
	if s := r.services.Load(); s != nil {
		return s.Connect
	}
	return nil
}

// Scrubbed counts bytes that the scrubber has verified.
func (r *Reporter) Scrubbed(bytes int) { r.scrubbedBytes.Add(uint64(bytes)) }

// ScrubPassed notes that the scrubber has read the whole log.
func (r *Reporter) ScrubPassed() { r.scrubbedMs.Store(r.c.Now().UnixMilli()) }

// NoteFenced records the disk error that has stopped all writes.
func (r *Reporter) NoteFenced(err error) { r.fence.Store(&err) }

// fenced is that error, or nil.
func (r *Reporter) fenced() error {
	if err := r.fence.Load(); err != nil {
		return *err
	}
	return nil
}
