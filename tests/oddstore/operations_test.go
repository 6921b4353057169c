//go:build integration

package oddstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The commands. Each is counted when it succeeds in spite of odd responses.
const (
	backup       event = "backup"
	fullBackup   event = "full backup"
	prune        event = "prune"
	nodeRestore  event = "restore of a node"
	topicRestore event = "restore of a topic"
)

// The other operations.
const (
	trim           event = "trim"
	expiry         event = "expiry by retention.bytes"
	oddRead        event = "read of all topics"
	pruneSeries    event = "prunes with each listing odd in turn"
	overlap        event = "prune during a backup"
	archivedBackup event = "backup over archived segments"
)

// victim is what an operation kills.
type victim string

const (
	nobody     victim = ""
	theCommand victim = "command"
	aNode      victim = "node"
)

func killed(v victim, during event) event { return event(v) + " killed in a " + during }

// keep is the option of every prune.
const keep = 2

// operation begins with odd responses on. goal is the event that it is meant to bring about.
type operation struct {
	goal event
	run  func(*world)
}

var operations = []operation{
	{backup, func(w *world) { w.backup(backup, nobody) }},
	{fullBackup, func(w *world) { w.backup(fullBackup, nobody) }},
	{killed(theCommand, fullBackup), func(w *world) { w.backup(fullBackup, theCommand) }},
	{killed(aNode, backup), func(w *world) { w.backup(backup, aNode) }},
	{archivedBackup, (*world).backupOverArchived},
	{prune, func(w *world) { w.prune(nobody) }},
	{killed(theCommand, prune), func(w *world) { w.prune(theCommand) }},
	{pruneSeries, (*world).pruneWithEachListingOdd},
	{overlap, (*world).pruneDuringBackup},
	{killed(theCommand, nodeRestore), (*world).restoreNode},
	{killed(aNode, topicRestore), (*world).restoreTopic},
	{archivedRead, (*world).archiveEverywhere},
	{oddRead, (*world).read},
}

// run runs a command, and calls midway at a random one of its requests to the backups' location, unless it ends earlier. The command may
// fail, but it must end in good order.
func (w *world) run(kind event, args []string, midway func(*process)) *process {
	at, count, reached := 1+w.random.IntN(w.requests[kind]+1), 0, make(chan struct{})
	w.proxy.setWatch(func(key string) {
		if strings.Contains(key, backupFolder) {
			if count++; count == at {
				close(reached)
			}
		}
	})
	p := w.start(args...)
	select {
	case <-reached:
		midway(p)
	case <-p.ended:
	}
	w.finish(kind, p)
	if w.proxy.setWatch(nil); p.err == nil {
		w.requests[kind] = count
	}
	return p
}

func (w *world) finish(kind event, p *process) {
	switch err := p.wait(); {
	case err == nil:
		w.seen.add(kind)
	case errors.Is(err, errKilled):
		w.seen.add(killed(theCommand, kind))
	case errors.Is(err, errBroken):
		w.t.Fatal(err)
	case strings.Contains(err.Error(), "is damaged"):
		w.t.Errorf("an odd response was taken for damage: %v", err)
	default:
		w.t.Logf("tolerated: %v", err)
	}
}

// disturb returns a function for run that kills the victim, and then writes and trims. A node is started again at once.
func (w *world) disturb(kind event, v victim) func(*process) {
	return func(p *process) {
		switch v {
		case theCommand:
			p.kill()
		case aNode:
			w.crash(w.random.IntN(len(w.cluster.Servers)))
			w.seen.add(killed(aNode, kind))
		}
		w.write(1)
		w.trim()
	}
}

func (w *world) backup(kind event, v victim) (id string) {
	return w.backupWith(kind, w.disturb(kind, v))
}

// backupWith returns the id of the backup, or "" if the command has failed.
func (w *world) backupWith(kind event, midway func(*process)) string {
	before := maps.Clone(w.model)
	p := w.run(kind, w.atNode("create", "--output=json", fmt.Sprint("--full=", kind == fullBackup)), midway)
	w.check(retry(w.t.Context(), w.checkNoBackupRuns))
	w.proxy.expireLeases("backup")
	ids := w.storedBackups() // a backup may be complete although its command has failed
	var summary struct{ ID string }
	if p.err == nil {
		w.check(json.Unmarshal(p.stdout, &summary))
		ids = append(ids, summary.ID)
	}
	for _, id := range ids {
		if _, known := w.backups[id]; !known {
			w.backups[id] = interval{before, maps.Clone(w.model)}
		}
	}
	return summary.ID
}

func (w *world) checkNoBackupRuns() error {
	for _, s := range w.cluster.Servers {
		response, err := http.Get("http://" + s.HTTP() + "/api/v1/backups/status")
		if err != nil {
			return err
		}
		var status struct{ Running []any }
		if err := errors.Join(json.NewDecoder(response.Body).Decode(&status), response.Body.Close()); err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK || len(status.Running) > 0 {
			return fmt.Errorf("a backup outlasts its command: %s, %v", response.Status, status.Running)
		}
	}
	return nil
}

// some returns about half of the keys.
func (w *world) some(keys []string) []string {
	return slices.DeleteFunc(keys, func(string) bool { return w.random.IntN(2) > 0 })
}

// backupOverArchived requires that a new backup needs no segment that was archived before it began.
func (w *world) backupOverArchived() {
	w.proxy.setArchived(w.some(w.keys(backupSegments)))
	if id := w.backup(backup, nobody); id != "" {
		w.proxy.setOdd(false)
		if err := w.start(w.atLocation("verify", "--id", id)...).wait(); err != nil {
			w.t.Errorf("a new backup cannot be read: %v", err)
		}
		w.seen.add(archivedBackup)
	}
}

// archiveEverywhere gives a verification, a prune and tiering the chance to take archived objects for lost or unused ones.
func (w *world) archiveEverywhere() {
	w.proxy.setArchived(w.some(slices.Concat(w.keys(backupSegments), w.keys(manifests), w.keys(tieredObjects))))
	w.finish("verification", w.start(w.atLocation("verify")...))
	w.prune(nobody)
}

func (w *world) pruneLine() []string { return w.atLocation("prune", fmt.Sprint("--keep=", keep)) }

func (w *world) prune(v victim) { w.run(prune, w.pruneLine(), w.disturb(prune, v)) }

// pruneWithEachListingOdd does not leave the most dangerous responses to chance.
func (w *world) pruneWithEachListingOdd() {
	w.proxy.setOdd(false)
	for _, kind := range []event{falseLastPage, pick(w.random, []event{errorAs200, htmlAs200})} {
		w.normalBackup() // so that there is something to delete
		for normal, left := 0, 0; left == 0; normal++ {
			w.proxy.setScript(append(make([]event, normal), kind))
			w.finish(pruneSeries, w.start(w.pruneLine()...))
			left = w.proxy.setScript(nil)
		}
		w.check(w.checkBackups())
	}
}

func (w *world) pruneDuringBackup() {
	w.backupWith(backup, func(*process) {
		w.finish(overlap, w.start(w.pruneLine()...))
		w.proxy.expireLeases("prune")
	})
}

// restoredBefore matches the errors after a restore that was complete just before its kill.
var restoredBefore = regexp.MustCompile(`topic \S+ exists|holds the data of a node`)

// restore interrupts a restore, and runs it again. If that fails too, it must succeed with normal responses.
func (w *world) restore(kind event, v victim, line func() []string) {
	done := func(p *process) bool { return p.wait() == nil || restoredBefore.MatchString(p.err.Error()) }
	restored := done(w.run(kind, line(), w.disturb(kind, v))) || done(w.run(kind, line(), w.disturb(kind, nobody)))
	if w.proxy.setOdd(false); !restored {
		w.check(w.start(line()...).wait())
	}
}

func (w *world) restoreNode() {
	id, dir := pick(w.random, w.storedBackups()), w.t.TempDir()
	line := w.restoreLine(id, dir)
	w.restore(nodeRestore, theCommand, func() []string { return line })
	w.check(w.checkRestored(id, dir))
}

// restoreTopic also deletes the restored topic, whose objects are then cleaned up during the next operation.
func (w *world) restoreTopic() {
	id, topic, name := pick(w.random, w.storedBackups()), pick(w.random, topics), fmt.Sprint("restored-", w.random.Uint32())
	w.restore(topicRestore, aNode, func() []string { return w.atNode("restore", "--id", id, "--topic", topic, "--as", name) })
	w.check(w.backups[id].checkTopic(w.t.Context(), w.cluster.Kafka[0], name, topic))
	if _, err := kadm.NewClient(w.client).DeleteTopic(w.t.Context(), name); err != nil {
		w.t.Logf("tolerated: delete %s: %v", name, err)
	}
}

// read requires that odd responses only delay a consumer: they are neither records nor damage.
func (w *world) read() {
	w.check(w.checkCluster())
	w.seen.add(oddRead)
}

// trim deletes up to half of the records of one partition.
func (w *world) trim() {
	topic, p := pick(w.random, []string{local, trimmed, trimmed}), w.random.IntN(partitions)
	logs, to := w.model[topic], kadm.Offsets{}
	logs[p].start += w.random.Int64N((int64(len(logs[p].records))-logs[p].start)/2 + 1)
	w.model[topic] = logs
	to.AddOffset(topic, int32(p), logs[p].start, -1)
	w.check(retry(w.t.Context(), func() error {
		deleted, err := kadm.NewClient(w.client).DeleteRecords(w.t.Context(), to)
		return errors.Join(err, deleted.Error())
	}))
	w.seen.add(trim)
}
