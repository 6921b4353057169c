package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	oldestVersion = 130000 // publish_via_partition_root and wal_status came with 13
	measureEvery  = 5 * time.Second
)

// database implements capture.Database.
type database struct {
	task              connect.Task
	settings          *capture.Settings
	slot, publication string
	system            string // the identifier of the server's cluster: the Note of every point
	begun             bool   // a source offset exists, so the publication cannot be recreated
	adopted           bool   // Start has found the slot
	version           int64  // server_version_num
	types             map[int64]*pgType
	told              map[connect.Problem]bool

	asking  sync.Mutex
	control *pgconn.PgConn

	durable            atomic.Uint64
	report             chan struct{} // asks for a standby status
	lag, kept, leftOut atomic.Int64
	warnings           atomic.Pointer[[]string]
	measuring          sync.WaitGroup
}

func newDatabase(t connect.Task) *database {
	d := &database{task: t, types: map[int64]*pgType{}, told: map[connect.Problem]bool{}, report: make(chan struct{}, 1)}
	d.settings, _ = capture.ReadSettings(t.Config, "schema") // Validate has reported the problems
	d.slot = cmp.Or(t.Config["slot.name"], slotOf(t.Connector))
	d.publication = cmp.Or(t.Config["publication.name"], d.slot)
	return d
}

// open connects, and checks that the server supports logical replication.
func (d *database) open(ctx context.Context) (err error) {
	if d.control, err = d.connect(ctx, false); err != nil {
		return err
	}
	a, err := d.query(ctx, "SELECT current_setting('server_version_num'), current_setting('wal_level'), pg_is_in_recovery()")
	why := ""
	switch d.version = a.number(0, 0); {
	case err != nil:
		return err
	case d.version < oldestVersion:
		why = "the server is older than PostgreSQL 13"
	case a.yes(0, 2):
		why = "the server is a standby: name the primary"
	case a.text(0, 1) != "logical" && !d.task.Preview:
		why = fmt.Sprintf("the server has wal_level=%.20s: run ALTER SYSTEM SET wal_level = logical, and start it again", a.text(0, 1))
	default:
		return nil
	}
	return connect.Problem{Key: "database.hostname", Message: why}
}

// identify reads the system identifier, and returns the end of the log.
func (d *database) identify(ctx context.Context) (end uint64, err error) {
	conn, err := d.connect(ctx, true)
	if code(err) == insufficientPrivilege {
		return 0, connect.Problem{Key: "database.user", Message: "may not replicate: run ALTER ROLE " +
			quote(d.task.Config["database.user"]) + " REPLICATION"}
	} else if err != nil {
		return 0, err
	}
	defer disconnect(conn)
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	a, err := command(ctx, conn, "IDENTIFY_SYSTEM")
	if err != nil {
		return 0, err
	}
	d.system = a.text(0, 0)
	return parseLSN(a.text(0, 2))
}

type slotState struct {
	confirmed uint64 // 0 while the slot is being created
	lost      bool
}

// findSlot returns nil if there is no slot.
func (d *database) findSlot(ctx context.Context) (*slotState, error) {
	a, err := d.query(ctx, `SELECT database = current_database() AND plugin = 'pgoutput' AND NOT temporary,
		coalesce(confirmed_flush_lsn, '0/0'), wal_status = 'lost' OR to_jsonb(s)->>'invalidation_reason' IS NOT NULL
		FROM pg_replication_slots s WHERE slot_name = $1`, d.slot)
	if err != nil || len(a) == 0 {
		return nil, err
	}
	if !a.yes(0, 0) {
		return nil, connect.Fatal(connect.Problem{Key: "slot.name",
			Message: "the slot " + d.slot + " is there for another database or decoder: choose another name"})
	}
	confirmed, err := parseLSN(a.text(0, 1))
	return &slotState{confirmed, a.yes(0, 2)}, err
}

// Connect checks that the slot still has everything after from.
func (d *database) Connect(ctx context.Context, from *capture.Point) error {
	if err := d.open(ctx); err != nil || d.task.Preview {
		return err
	}
	end, err := d.identify(ctx)
	if err != nil {
		return err
	}
	slot, err := d.findSlot(ctx)
	d.begun = from != nil
	switch {
	case err != nil:
		return err
	case d.begun && from.Note != d.system:
		return capture.Lost("the server is the system %.30q, and the offsets are of %.30q", d.system, from.Note)
	case slot != nil && slot.lost:
		return capture.Lost("the server has given up the slot %s (see max_slot_wal_keep_size)", d.slot)
	case !d.begun:
	case slot == nil:
		return capture.Lost("the slot %s is gone, as after a failover", d.slot)
	case slot.confirmed > from.At:
		return capture.Lost("the slot %s is at %s, ahead of the connector at %s: this cluster was restored, the slot was recreated, "+
			"or another reads it", d.slot, formatLSN(slot.confirmed), formatLSN(from.At))
	case end < from.At:
		return capture.Lost("the log ends at %s, before the connector at %s, as after a restore", formatLSN(end), formatLSN(from.At))
	}
	d.measuring.Go(func() {
		for d.measure(ctx); backoff.Sleep(ctx, measureEvery) == nil; {
			d.measure(ctx)
		}
	})
	return nil
}

// Start creates the slot, or uses an existing one.
func (d *database) Start(ctx context.Context) (capture.Point, error) {
	d.begun = true
	slot, err := d.findSlot(ctx)
	if err != nil {
		return capture.Point{}, err
	}
	if slot != nil && slot.confirmed > 0 {
		d.adopted = true
		return capture.Point{At: slot.confirmed, Note: d.system}, nil
	}
	conn, err := d.connect(ctx, true)
	if err != nil {
		return capture.Point{}, err
	}
	defer disconnect(conn)
	point, _, err := d.makeSlot(ctx, conn, quote(d.slot)+" LOGICAL pgoutput NOEXPORT_SNAPSHOT")
	return point, err
}

// Adopted implements capture.Adopter.
func (d *database) Adopted() bool { return d.adopted }

// checkPoint leaves it to Connect to compare the point with the slot.
func checkPoint(to capture.Point) error {
	if to.Note == "" {
		return errors.New(`"note" needs the server's system identifier`)
	}
	return nil
}

// makeSlot creates the slot, which waits for open write transactions to end.
func (d *database) makeSlot(ctx context.Context, conn *pgconn.PgConn, words string) (at capture.Point, snapshot string, err error) {
	d.task.Logger.Info("slot is being made, which waits for open transactions")
	a, err := command(ctx, conn, "CREATE_REPLICATION_SLOT "+words)
	if err != nil {
		return at, "", fmt.Errorf("make a replication slot: %w", err)
	}
	at.Note = d.system
	at.At, err = parseLSN(a.text(0, 1))
	return at, a.text(0, 2), err
}

// End needs no privilege. The log is sent only as far as it is flushed, and a commit with synchronous_commit=off may lie beyond
// that. Taking a transaction ID then adds a commit record, which makes the server flush within wal_writer_delay.
func (d *database) End(ctx context.Context, exact bool) (uint64, error) {
	sql := "SELECT pg_current_wal_flush_lsn()"
	if exact {
		sql = "SELECT l, CASE WHEN l > pg_current_wal_flush_lsn() THEN txid_current() END FROM pg_current_wal_insert_lsn() l"
	}
	a, err := d.query(ctx, sql)
	if err != nil {
		return 0, fmt.Errorf("find the end of the log: %w", err)
	}
	return parseLSN(a.text(0, 0))
}

// Durable confirms the position to the slot.
func (d *database) Durable(at uint64) {
	d.durable.Store(at)
	d.askForStatus()
}

func (d *database) askForStatus() {
	select {
	case d.report <- struct{}{}:
	default:
	}
}

// measure leaves the metrics unchanged if it fails. The task notices an unreachable server by itself.
func (d *database) measure(ctx context.Context) {
	a, err := d.query(ctx, "SELECT pg_current_wal_lsn() - confirmed_flush_lsn, pg_current_wal_lsn() - restart_lsn "+
		"FROM pg_replication_slots WHERE slot_name = $1", d.slot)
	if err == nil {
		d.lag.Store(max(0, a.number(0, 0)))
		d.kept.Store(max(0, a.number(0, 1)))
	}
}

// Figures returns metrics that are a few seconds old.
func (d *database) Figures() map[string]int64 {
	return map[string]int64{"lag_bytes": d.lag.Load(), "kept_bytes": d.kept.Load(), "left_out_tables": d.leftOut.Load()}
}

// Warnings names the tables that are excluded, and a publication that omits changes.
func (d *database) Warnings() []string {
	if all := d.warnings.Load(); all != nil {
		return *all
	}
	return nil
}

// Close ends the shared connection.
func (d *database) Close() {
	d.measuring.Wait()
	if d.control != nil {
		disconnect(d.control)
	}
}
