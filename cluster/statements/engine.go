package statements

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/reconcile"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// requestTime is the timeout of requests to other nodes.
const requestTime = 30 * time.Second

// engineCaller is the caller when the engine acts on its own behalf.
var engineCaller = caller.Local("sql")

var errClosed = fault.New(fault.Closing, "the node is closing").WithHint("ask another one")

// Engine executes SQL on one node. It is safe for concurrent use.
type Engine struct {
	config       Config
	ports        Ports
	formats      format.Formats
	outputs      atomic.Pointer[outputs]
	declarations atomic.Pointer[declarations]
	doubts       atomic.Pointer[doubtCache]
	sessions     *transient.Sessions
	indexes      *scan.Indexes
	writer       *atomicwrite.Writer
	inputs       *atomicwrite.Inputs

	read     atomic.Pointer[catalog]  // the newest one that was read
	compiled atomic.Pointer[compiled] // what the reconciler has published

	names    atomic.Pointer[nameIndex]
	captured atomic.Pointer[map[string][]string] // see capturedNames
	listings chan *capturedListing

	reconciler *reconcile.Reconciler
	fileWaits  atomic.Bool // statements of the headless file are still to be applied

	staleReports chan *hosted
	lineages     atomic.Pointer[lineage]
	captureIndex atomic.Pointer[captureIndex]
	uncaptured   atomic.Pointer[uncaptured]
	lastWriters  sync.Map // lastWriter, by topic
	readers      atomic.Pointer[topicReaders]
	cancels      sync.Map // the context.CancelFunc of each run, by *hosted
	columnChecks sync.Map // columnCheck, by topicColumn
	wantedEnds   sync.Map // by topic, whether another request is due; see recordEnds
	filledTopics sync.Map // record.TopicID, by topic; see warnOfAddedKey
	serdes       sync.Map // serdeReport, by changelog

	ctx  context.Context
	end  context.CancelFunc
	runs sync.WaitGroup
}

// New returns an engine that runs nothing until Start. The caller must call Stop.
func New(c Config, p Ports) *Engine {
	c.Limits = c.Limits.withDefaults()
	if p.AppPauses == nil {
		p.AppPauses = func() uint64 { return 0 }
	}
	e := &Engine{config: c, ports: p, formats: format.BuiltIn(), sessions: transient.New(c.Limits.Limits)}
	e.sessions.Turns = p.Turns
	if c.Formats != nil {
		maps.Copy(e.formats, c.Formats(p.Registry))
	}
	addDebezium(e.formats)
	addActorFormats(e.formats)
	e.watchColumns()
	e.staleReports = make(chan *hosted)
	e.listings = make(chan *capturedListing, 1)
	e.compiled.Store(&compiled{})
	e.ctx, e.end = context.WithCancel(context.Background())
	e.indexes = e.newIndexes()
	e.writer = atomicwrite.New(p.Port, engineCaller, p.Node)
	e.inputs = atomicwrite.NewInputs(e.ctx, e.writer, e.runs.Go, func(t broker.Topic) bool {
		return e.stillExists(uncapturedTopic{Topic: t.Name, ID: t.ID})
	})
	e.reconciler = e.newReconciler()
	return e
}

// Start applies Config.Headless to the catalog, and starts running the persistent queries. ctx limits only the start. The error
// says what is wrong with that text.
func (e *Engine) Start(ctx context.Context) error {
	if e.config.Headless != "" {
		if err := e.startHeadless(ctx); err != nil {
			return err
		}
	}
	if err := e.reconciler.Start(); err != nil {
		return err
	}
	e.runs.Go(e.maintain)
	e.runs.Go(e.followChanges)
	e.runs.Go(e.expireAcceptances)
	e.runs.Go(e.watchKeys)
	e.runs.Go(e.watchSerdes)
	e.runs.Go(e.recordEarlierLeft)
	e.runs.Go(func() { e.watch(e.stopEnded) })
	e.runs.Go(func() { e.watch((&takeovers{engine: e}).advance) })
	e.runs.Go(func() { e.indexes.Maintain(e.ctx) })
	e.runs.Go(func() { e.watch((&abandonedWrites{engine: e}).abort) })
	e.runs.Go(e.renewReports)
	e.runs.Go(e.listCaptured)
	return nil
}

// Stop cancels all queries and requests, and does not block. The returned function waits until they have ended. The node that
// owns the engine calls it.
func (e *Engine) Stop() (wait func()) {
	e.end()
	awaitQueries := e.reconciler.Stop()
	return func() {
		e.sessions.Close()
		awaitQueries()
		e.runs.Wait()
	}
}

// catalog returns the catalog in this node's newest metadata. The channel is closed at the next change of the metadata.
func (e *Engine) catalog() (*catalog, <-chan struct{}) {
	all, changed := e.ports.Definitions(definitionKind)
	c := e.read.Load()
	same := c != nil && len(c.stored) == len(all)
	for i := 0; same && i < len(all); i++ {
		same = c.stored[all[i].Name].Version == all[i].Version
	}
	if !same {
		c = readCatalog(all)
		e.read.Store(c)
	}
	return c, changed
}

// change stores the draft that decide produces. After a concurrent change, it calls decide again.
func (e *Engine) change(ctx context.Context, decide func(draft *catalog) error) error {
	for {
		c, _ := e.catalog()
		draft := c.draft()
		e.findLeft(ctx, draft)
		if err := decide(draft); errors.Is(err, errTopicAppeared) {
			continue
		} else if err != nil {
			return err
		}
		e.noteVacated(draft, c)
		changes, err := draft.changes(c)
		if err != nil || len(changes) == 0 {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, requestTime)
		err = e.ports.Define(limited, changes)
		cancel()
		if !errors.Is(err, fault.ConditionFailed) || ctx.Err() != nil {
			return err
		}
	}
}

// request derives a context that Stop also cancels.
func (e *Engine) request(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	forget := context.AfterFunc(e.ctx, cancel)
	return ctx, func() { forget(); cancel() }
}

func (e *Engine) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	return e.ports.CatchUp(ctx)
}

// tryCatchUpTimeout is how long a read-only statement waits for the newest metadata.
const tryCatchUpTimeout = 2 * time.Second

// tryCatchUp is catchUp for read-only statements: while the metadata has no leader, they use this node's copy.
func (e *Engine) tryCatchUp(ctx context.Context) { _ = e.ports.catchUpBriefly(ctx) }

func (p *Ports) catchUpBriefly(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tryCatchUpTimeout)
	defer cancel()
	return p.CatchUp(ctx)
}

// asFault converts the error of a request to a *fault.Error.
func (e *Engine) asFault(err error) error {
	var f *fault.Error
	switch {
	case err == nil:
		return nil
	case e.ctx.Err() != nil:
		return errClosed
	case errors.As(err, &f) && f.Error() == err.Error():
		return f
	}
	return fault.New(codeOf(err, fault.Unknown), "%w", err)
}

// codeOf returns the fault code in err, or the given default.
func codeOf(err error, otherwise fault.Code) fault.Code {
	var f *fault.Error
	switch {
	case errors.As(err, &f):
		return f.Code
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fault.RequestTimedOut
	}
	return otherwise
}
