package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// How a check ended. The exit code of doctor is the worst of them.
const (
	checkOK   = "ok"
	checkWarn = "warn"
	checkBad  = "bad"
)

// check is one thing that was looked at. Its JSON keys are stable.
type check struct {
	Check  string                 `json:"check"`
	State  string                 `json:"state"`
	Says   string                 `json:"says"`
	Mend   string                 `json:"mend,omitempty"`
	Damage []cluster.DamagedRange `json:"damage,omitempty"`

	advisory bool // it does not change the exit code
}

func (s *shell) doctorCommand() *urfave.Command {
	return &urfave.Command{
		Name: "doctor", Usage: "check a node's data and machine, with the command that mends each finding",
		Description: "While no node uses the directory, every record in it is verified; else the node is asked.\n" +
			"Without a directory the node at --http is, or the one of the context: whether it is ready, what is damaged,\n" +
			"its disk, its clock.\n" +
			"Exit code: 0 all is well, 1 warnings, 2 damage, or something that keeps a node from its work.",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "data", Usage: "data directory `DIR`; MILLSTREAM_DATA names one too"},
			httpFlag(),
			contextFlag(),
			outputFlag(),
		},
		Action: s.doctor,
	}
}

func (s *shell) doctor(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	e := &examination{s: s, ctx: c.Context, dir: c.String("data"), addr: c.String(httpDoor.flag), began: time.Now()}
	if e.dir == "" {
		e.dir = s.env("MILLSTREAM_DATA")
	}
	if err := e.find(); err != nil {
		return err
	}
	e.clock()
	if e.dir == "" {
		e.member("")
	} else {
		e.data()
	}
	e.clockJump()
	if err := c.Context.Err(); err != nil {
		return err
	}
	return s.showChecks(form, e.checks)
}

// find says which member is asked, where nobody has to look for the one that has a data directory.
func (e *examination) find() (err error) {
	if e.addr == "" && e.dir != "" && e.s.context == "" {
		return nil
	}
	option := e.addr
	if e.addr, err = e.s.address(option, httpDoor); err != nil {
		return err
	}
	e.s.noteDoubt(option, e.addr, httpDoor)
	return e.enter()
}

// locate looks for the member that has the data directory, whose cluster is id: where the member says it
// is, where the context or the environment says, and at the usual address. It reports false where it cannot
// be asked.
func (e *examination) locate(id string) bool {
	if e.addr != "" {
		return true
	}
	noted := fromHere(cluster.HTTPDoorOf(e.dir))
	known, err := e.s.address("", httpDoor)
	if err != nil {
		known = "" // a context without an HTTP door
	}
	var tried []string
	for _, e.addr = range []string{noted, known, httpDoor.standard} {
		if e.addr == "" || slices.Contains(tried, e.addr) {
			continue
		}
		if e.enterUnnamed(e.addr == known, e.addr == noted) == nil && e.metrics().cluster == id {
			return true
		}
		tried = append(tried, e.addr)
	}
	if e.addr = noted; noted != "" {
		if err := e.enterUnnamed(noted == known, true); err != nil {
			e.warn("member", "", "the running node was not asked: %v", err)
			return false
		}
		return true // it should answer there, and does not
	}
	e.warn("member", "millstream doctor --data "+e.dir+" --http ADDRESS",
		"the running node was not asked: its HTTP listener is closed, or elsewhere than at %s", strings.Join(tried, " or "))
	return false
}

// checkLabels is what a table shows for some names of checks. The names stay in JSON and in `--output name`, where scripts select by them.
var checkLabels = map[string]string{"member": "node", "members": "nodes", "member file": "identity", "doors": "listeners"}

// showChecks prints the checks and gives the exit code.
func (s *shell) showChecks(form string, checks []check) error {
	worst, code := checkOK, exitOK
	for _, k := range checks {
		switch {
		case k.advisory:
		case k.State == checkBad:
			worst, code = checkBad, doctorBad
		case k.State == checkWarn && code == exitOK:
			worst, code = checkWarn, doctorWarns
		}
	}
	if form != "table" {
		l := listing{value: struct {
			State  string  `json:"state"`
			Checks []check `json:"checks"`
		}{worst, checks}}
		for _, k := range checks {
			if k.State != checkOK {
				l.names = append(l.names, k.Check)
			}
		}
		if err := s.show(form, l); err != nil {
			return err
		}
		return silent(code)
	}
	for _, k := range checks {
		fmt.Fprintf(s.Stdout, "%-4s  %-12s  %s\n", k.State, cmp.Or(checkLabels[k.Check], k.Check), k.Says)
		if k.Mend != "" {
			fmt.Fprintf(s.Stdout, "      %-12s  mend: %s\n", "", k.Mend)
		}
	}
	return silent(code)
}

// The exit codes of doctor.
const (
	doctorWarns = 1
	doctorBad   = 2
)

// silent ends a command with an exit code and without a word: what there is to say has been said.
func silent(code int) error {
	if code == exitOK {
		return nil
	}
	return &failure{code: code}
}

// examination gathers checks.
type examination struct {
	s      *shell
	ctx    context.Context
	dir    string
	addr   string
	way    way // to addr
	began  time.Time
	checks []check

	damageNotes []string // of its health; /damage tells more to who may ask

	memberTime, askedAt time.Time // the member's clock when it last answered, and the one here
}

func (e *examination) add(k check) { e.checks = append(e.checks, k) }

func (e *examination) ok(name, format string, args ...any) {
	e.add(check{Check: name, State: checkOK, Says: oneLine(fmt.Sprintf(format, args...))})
}

func (e *examination) warn(name, mend, format string, args ...any) {
	e.add(check{Check: name, State: checkWarn, Says: oneLine(fmt.Sprintf(format, args...)), Mend: mend})
}

func (e *examination) bad(name, mend, format string, args ...any) {
	e.add(check{Check: name, State: checkBad, Says: oneLine(fmt.Sprintf(format, args...)), Mend: mend})
}

// data looks at a data directory, itself or through the member that has it.
func (e *examination) data() {
	if _, err := os.Stat(e.dir); err != nil {
		e.bad("data", "millstream doctor --data DIR", "the data directory cannot be looked at: %v", err)
		return
	}
	e.volume()
	e.futureFiles()
	id, member, err := cluster.Identify(e.dir)
	switch {
	case errors.Is(err, fault.InvalidConfig):
		e.bad("data", "millstream doctor --data DIR", "%v", err)
		return
	case err != nil:
		e.bad("member file", e.restore(), "%v", err)
		return
	}
	e.ok("member file", "node %d of cluster %s", member, id)
	i, err := cluster.Inspect(e.dir)
	switch {
	case errors.Is(err, fault.PolicyViolation):
		e.ok("lock", "a running node has the directory: it is asked instead")
		if e.locate(id) {
			e.member(id)
		}
		return
	case errors.Is(err, fault.InvalidRecord):
		e.bad("losses", "note what that file lists as pending, remove it, and run doctor again", "%v", err)
		return
	case err != nil:
		e.bad("log", e.restore(), "the log does not open: %v", err)
		return
	}
	e.ok("lock", "no node has the directory")
	e.keptCertificates()
	if limit, ok := openFileLimit(); ok {
		e.openFiles("a node started from here", limit)
	}
	e.log(i)
	if err := i.Close(); err != nil {
		e.bad("log", e.restore(), "the log does not close: %v", err)
	}
}

// log looks at an opened log.
func (e *examination) log(i *cluster.Inspection) {
	if err := i.MetadataErr(); err != nil {
		e.bad("metadata", e.restore(), "the metadata cannot be read, so partitions have no names: %v", err)
	} else {
		e.ok("metadata", "%s", count(int64(len(i.Partitions())-1), "partition"))
	}
	e.space(i.Free())
	e.lost(i.Lost())
	for _, r := range i.Relaxed() {
		e.relaxed(r.String())
	}
	stop := e.s.progress(e.ctx, "verifying the log")
	damage := []cluster.DamagedRange{}
	err := i.Verify(e.ctx, func(d cluster.DamagedRange) { damage = append(damage, d) })
	stop()
	if err != nil {
		e.bad("records", e.restore(), "the log cannot be verified: %v", err)
		return
	}
	if len(damage) == 0 {
		e.ok("records", "every record verifies")
	}
	e.damaged(damage, func(d cluster.DamagedRange) bool { return i.Starts(d.Topic, d.Partition) == nil })
}

// lost names the classes that take no writes.
func (e *examination) lost(all []cluster.LostClass) {
	for _, l := range all {
		groups := "the groups that are missing cannot be told"
		if l.From > 0 {
			groups = fmt.Sprintf("groups %d to %d are missing", l.From, l.To)
		}
		e.bad("writes", fmt.Sprintf("millstream server --data %s --storage-accept-loss   (once; or %s)", e.place(), e.restore()),
			"class %s lost durable writes and takes no more: %s, %s", l.Class, groups, l.Reason)
	}
	if len(all) == 0 {
		e.ok("writes", "no class lost a durable write")
	}
}

// relaxed names a topic that promises less than the others.
func (e *examination) relaxed(says string) {
	e.warn("durability", "millstream topic alter NAME --config flush.policy=durable, where that is not meant", "%s", says)
}

// damaged names each damaged range; writable says whether its partition takes writes all the same.
func (e *examination) damaged(all []cluster.DamagedRange, writable func(cluster.DamagedRange) bool) {
	for _, d := range all {
		mend := "if the partition has other replicas, start all their nodes, which repairs it; otherwise " + e.restore()
		switch {
		case strings.HasPrefix(d.Topic, "__") || strings.HasPrefix(d.Topic, "replica "):
		case d.First > 0 && d.To >= 0 && writable(d):
			mend += fmt.Sprintf("; or give it up: millstream topic recover %s/%d, or with all earlier records: "+
				"millstream topic trim %[1]s --partition %[2]d --to %d", d.Topic, d.Partition, d.To+1)
		case d.First > 0:
			mend += fmt.Sprintf("; or give it up: millstream topic recover %s/%d, or topic delete %[1]s", d.Topic, d.Partition)
		default:
			mend += fmt.Sprintf("; or give it up: millstream topic delete %s", d.Topic)
		}
		e.add(check{
			Check: "records", State: checkBad, Says: oneLine(fmt.Sprintf("damaged: %s (%s)", d, d.Err)), Mend: mend,
			Damage: []cluster.DamagedRange{d},
		})
	}
}

// space judges what may still be written.
func (e *examination) space(free int64) {
	const mend = "make room on the volume, or: millstream topic alter NAME --config retention.ms=MS"
	switch {
	case free < health.FullBelow:
		e.bad("free space", mend, "the volume is full: writes are refused")
	case free < 1<<30:
		e.warn("free space", mend, "%d MiB may be written before writes are refused", free>>20)
	default:
		e.ok("free space", "%d GiB may be written before writes are refused", free>>30)
	}
}

// futureFiles notices a clock that was set back.
func (e *examination) futureFiles() {
	const slack = 5 * time.Minute
	newest, name := time.Time{}, ""
	err := filepath.WalkDir(e.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil // what goes in this moment is of no interest
		}
		if fi, err := d.Info(); err == nil && fi.ModTime().After(newest) {
			newest, name = fi.ModTime(), path
		}
		return nil
	})
	if ahead := time.Until(newest); err == nil && ahead > slack {
		e.warn("clock", "timedatectl set-ntp true", "%s was written %s in the future: the clock was set back", name,
			ahead.Round(time.Second))
	}
}

// clockJump compares the clock of the wall with the one that only goes on.
func (e *examination) clockJump() {
	const most = time.Second
	went := time.Since(e.began)
	walked := time.Now().Round(0).Sub(e.began.Round(0))
	if jump := walked - went; jump > most || jump < -most {
		e.warn("clock", "timedatectl set-ntp true", "the clock jumped by %s while this ran", jump.Round(time.Millisecond))
	}
}

func (e *examination) restore() string {
	return "restore " + e.place() + " from a backup (a plain copy needs millstream recover --older-copy before its first start)"
}

// place is the data directory, as far as it is known.
func (e *examination) place() string {
	if e.dir == "" {
		return "DIR"
	}
	return e.dir
}

// progress says on a terminal how long something takes, from the second second on, until the returned function
// is called.
func (s *shell) progress(ctx context.Context, what string) (stop func()) {
	if !s.shown() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		began := time.Now()
		for backoff.Sleep(ctx, time.Second) == nil {
			fmt.Fprintf(s.Stderr, "\r%s: %s", what, time.Since(began).Round(time.Second))
		}
		if time.Since(began) > time.Second {
			fmt.Fprint(s.Stderr, "\r\033[K")
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
