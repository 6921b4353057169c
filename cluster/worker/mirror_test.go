//go:build node || integration

package worker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// leakyMirror is a mirror without a source. It creates the topics open and payroll, and puts its password and that name into every text.
// Its verification of open takes until it is canceled. With the setting lossy, payroll has stopped and has missed 7 offsets,
// and gets 3 more beyond the cut.
type leakyMirror struct {
	task   connect.Task
	stored *bool // the checkpoint
}

func withLeakyMirror(c cluster.Config) cluster.Config {
	c.Connect = &worker.Config{Plugins: []connect.Plugin{{
		Name: mirror.Plugin, Keys: []connect.Key{{Name: "password", Type: connect.Secret}, {Name: "lossy"}},
		Source: func(t connect.Task) connect.Source { return leakyMirror{t, new(bool)} },
	}}}
	return c
}

const leakySettings = "class=mirror password=Zq7-hunter2"

func (m leakyMirror) logs() mirror.Logs { return m.task.Cluster.(mirror.Provider).MirrorTarget().Logs }
func (m leakyMirror) leak() string      { return "payroll with " + m.task.Config["password"] }

func (m leakyMirror) Open(ctx context.Context, _ connect.Resume) (err error) {
	for _, name := range []string{"open", "payroll"} {
		if _, exists := m.logs().Topic(name); !exists && err == nil {
			topic := mirror.NewTopic{Name: name, Partitions: 1, Replicas: 1, Origin: mirror.Origin{Mirror: m.task.Connector}}
			err = m.logs().Create(ctx, []mirror.NewTopic{topic})[0]
		}
	}
	return err
}

func (m leakyMirror) Read(ctx context.Context) ([]connect.Record, error) {
	if t, _ := m.logs().Topic("payroll"); m.task.Config["lossy"] != "" && !*m.stored {
		*m.stored = true
		note := mirror.Checkpoint{TopicID: t.ID.String(), Missed: 7}.Note()
		return []connect.Record{{Position: connect.Position{Where: mirror.CheckpointName(t.Partition(0)), At: connect.Mark{1}, Note: note}}}, nil
	}
	return nil, backoff.Sleep(ctx, 200*time.Millisecond)
}

func (leakyMirror) Acked(context.Context, []connect.Position) error { return nil }
func (leakyMirror) Close() error                                    { return nil }
func (m leakyMirror) Warnings() []string                            { return []string{m.leak()} }

func (m leakyMirror) MirrorProgress() mirror.Progress {
	payroll, beyondCut := mirror.StateFollowing, int64(0)
	if m.task.Config["lossy"] != "" {
		payroll = mirror.StateStopped
	}
	if t, _ := m.logs().Topic("payroll"); m.task.Config["lossy"] != "" && t.Promotion != nil {
		beyondCut = 3
	}
	return mirror.Progress{Topics: []mirror.TopicProgress{
		{Name: "open", Partitions: 1, State: mirror.StateWaiting, Reason: m.leak()},
		{Name: "payroll", Partitions: 1, State: payroll, Checked: m.task.Now(), BeyondCut: beyondCut},
	}}
}

func (m leakyMirror) Plan(context.Context) (mirror.Plan, error) { panic(m.leak()) }

func (m leakyMirror) Verify(ctx context.Context, _ connect.Resume, topics []string) (mirror.Verification, error) {
	if fmt.Sprint(topics) == "[open]" {
		<-ctx.Done()
	}
	return mirror.Verification{Topics: []mirror.VerifiedTopic{{Name: "open", Details: []string{m.leak()}}, {Name: "payroll"}}}, ctx.Err()
}

func (m leakyMirror) Promote(ctx context.Context, _ connect.Resume, r mirror.Promote) (done mirror.Promoted, _ error) {
	for _, name := range r.Topics {
		t, _ := m.logs().Topic(name)
		if err := m.logs().Promote(ctx, t, mirror.Promotion{Time: m.task.Now(), Forced: true}); err != nil {
			return done, err
		}
		done.Topics = append(done.Topics, mirror.PromotedTopic{Name: name})
	}
	return done, errors.New(m.leak())
}

func (m leakyMirror) LastLook(context.Context, connect.Resume) ([]string, error) {
	if m.task.Config["lossy"] == "" {
		return nil, errors.New("no response to " + m.leak())
	}
	return []string{"the last look finds " + m.leak()}, nil
}

func (m leakyMirror) Unwatched(context.Context, connect.Resume) ([]string, error) { return nil, nil }

func (w world) mirrors() worker.Mirrors { return worker.MirrorsOf(w.api()) }

func (w world) mirrorStatus() string { return w.json(w.mirrors().Status(w.ctx, w.who, "old")) }

func (w world) addLeakyMirror() {
	w.t.Helper()
	w.create("old", leakySettings)
	w.becomes(func() any { return strings.Contains(w.mirrorStatus(), `"following"`) }, "true")
}

func (w world) await(run worker.MirrorRequest, rejected error) (mirror.Result, error) {
	if rejected != nil {
		return mirror.Result{}, rejected
	}
	return run(w.ctx)
}

func (w world) promote(p mirror.Promote) (mirror.Result, error) {
	return w.await(w.mirrors().Promote(w.ctx, w.who, "old", p))
}

func (w world) verify(topics ...string) (mirror.Result, error) {
	return w.await(w.mirrors().Verify(w.ctx, w.who, "old", topics))
}

func (w world) lacks(text any, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if strings.Contains(fmt.Sprint(text), part) {
			w.t.Fatalf("%q is in\n%v", part, text)
		}
	}
}

// Goal: a request needs the caller's permissions beside the owner's, and shows neither secrets nor topics that the caller may not
// describe. Method: ann owns the mirror, boss may alter the cluster and gets permissions one by one, and eve may only create connectors.
func TestWhoMayUseAMirror(t *testing.T) {
	withMember(t, withLeakyMirror(withLogins), func(w world) {
		ann, boss, eve := w.as("ann"), w.as("boss"), w.as("eve")
		ann.refused(failed(ann.mirrors().Plan(w.ctx, ann.who, "old", nil)), fault.ClusterDenied)
		ann.allow(access.Create, "")
		ann.allow(access.All, "*")
		eve.allow(access.Create, "")
		boss.allow(access.Alter, "")
		ann.addLeakyMirror()
		w.has(ann.mirrorStatus(), "payroll with [hidden]")

		eve.refused(failed(eve.mirrors().Status(w.ctx, eve.who, "old")), fault.ResourceNotFound)
		eve.refused(failed(eve.promote(mirror.Promote{Force: true})), fault.ResourceNotFound)
		eve.refused(failed(eve.mirrors().Plan(w.ctx, eve.who, "old", nil)), fault.TopicAlreadyExists)
		eve.equal(w.json(eve.mirrors().List(w.ctx, eve.who)), "null")

		boss.allow(access.Describe, "open")
		w.has(boss.mirrorStatus(), `"hidden_topics":1`, `"name":"open"`)
		w.lacks(boss.mirrorStatus()+w.json(boss.mirrors().List(w.ctx, boss.who)), "payroll", "hunter2")
		boss.refused(failed(boss.verify("open")), fault.TopicDenied)
		boss.refused(failed(boss.promote(mirror.Promote{Topics: []string{"open"}})), fault.TopicDenied)
		boss.allow(access.Alter, "open")
		boss.refused(failed(boss.promote(mirror.Promote{Topics: []string{"open"}, Reverse: true})), fault.TopicDenied)
		_, err := boss.promote(mirror.Promote{Force: true})
		boss.refused(err, fault.TopicDenied, "name the topics")
		w.lacks(err, "payroll")
		result, err := boss.promote(mirror.Promote{Topics: []string{"open"}})
		boss.refused(err, fault.InvalidRequest, "[hidden] with [hidden]")
		w.equal(len(result.Promoted.Topics), "1")
		w.has(w.json(ann.verify()), "payroll with [hidden]")
		boss.allow(access.Read, "open")
		verified := w.json(boss.verify("open", "open"))
		w.has(verified, "topics that you may not read: 1")
		w.lacks(verified, "payroll")
		_, problems := w.mirrors().Advisories(true)
		w.lacks(problems, "payroll", "hunter2")

		w.has(ann.remove("old", false), "stay read-only")
		eve.refused(eve.try("old", leakySettings), fault.TopicAlreadyExists)
		eve.refused(failed(eve.mirrors().Status(w.ctx, eve.who, "old")), fault.ResourceNotFound)
		boss.refused(failed(boss.promote(mirror.Promote{Force: true})), fault.TopicDenied)
		w.has(w.json(ann.promote(mirror.Promote{Force: true})), `{"name":"payroll","cut":[0],"forced":true,"lag_records":-1}`)
		w.becomes(func() any {
			var notes int
			for _, r := range w.records(audit.Topic) {
				w.lacks(string(r.Value), "hunter2")
				notes += strings.Count(string(r.Value), `"promote mirror"`)
			}
			return notes
		}, "6")
	})
}

// Goal: requests are bounded in number, end with their caller, and survive a panic; verifications keep out no promotion. Method: as many
// endless verifications as a node takes.
func TestMirrorRequestsAreBounded(t *testing.T) {
	withMember(t, withLeakyMirror(cluster.Config{}), func(w world) {
		w.addLeakyMirror()
		_, err := w.await(w.mirrors().Plan(w.ctx, w.who, "new", settings(leakySettings)))
		w.refused(err, fault.InvalidRequest, "panic", "payroll with [hidden]")
		caller, leave := context.WithCancel(w.ctx)
		var endless sync.WaitGroup
		for range 4 {
			run, err := w.mirrors().Verify(w.ctx, w.who, "old", []string{"open"})
			w.ok(err)
			endless.Go(func() {
				if _, err := run(caller); fault.CodeOf(err) != fault.RequestTimedOut {
					t.Errorf("a canceled verification ends with %v", err)
				}
			})
		}
		synctest.Wait()
		w.refused(failed(w.verify()), fault.ThrottlingQuotaExceeded)
		w.refused(failed(w.promote(mirror.Promote{Topics: []string{"payroll"}})), fault.InvalidRequest, "payroll with")
		leave()
		endless.Wait()
		w.ok(failed(w.verify()))
	})
}

// Goal: nothing changes a mirror's records on their way, and nothing erases its offsets while it has read-only topics. Method: each
// attempt through the calls of any connector.
func TestMirrorAsAConnector(t *testing.T) {
	withMember(t, withLeakyMirror(cluster.Config{}), func(w world) {
		for _, setting := range []string{
			"transforms=a", "value.converter=json", "key.converter=bytes", "topic.creation.default.partitions=3", "errors.tolerance=none",
		} {
			w.refused(w.try("old", leakySettings+" "+setting), fault.InvalidConfig, "does not apply to a mirror")
		}
		w.lacks(w.json(w.api().Keys(w.ctx, w.who, mirror.Plugin)), "converter", "transforms", "topic.creation")
		w.addLeakyMirror()
		w.lacks(w.json(w.api().Status(w.ctx, w.who, "old")), "following")
		w.ok(w.api().Stop(w.ctx, w.who, "old"))
		w.refused(failed(w.api().ResetOffsets(w.ctx, w.who, "old")), fault.InvalidRequest, "cannot be changed")
		w.refused(failed(w.api().AlterOffsets(w.ctx, w.who, "old", report.Offsets{})), fault.InvalidRequest, "cannot be changed")
		w.has(w.remove("old", false), "stay read-only")
		w.has(w.topics(), "connect-old-positions")
		w.refused(w.try("old", "class=numbers topic=n"), fault.TopicAlreadyExists)
		w.equal(w.mirrors().Metrics(), "[{old true []}]")
	})
}

// Goal: a forced promotion works when the plugin cannot run, and no other does. Method: the variable with the mirror's secret is gone.
func TestForcedPromotionWithoutSettings(t *testing.T) {
	c := withLeakyMirror(cluster.Config{})
	var gone atomic.Bool
	c.Connect.Env = func(string) (string, bool) { return "Zq7-hunter2", !gone.Load() }
	withMember(t, c, func(w world) {
		w.create("old", "class=mirror password=${env:PASSWORD}")
		w.becomes(func() any { return strings.Contains(w.mirrorStatus(), `"following"`) }, "true")
		gone.Store(true)
		w.refused(failed(w.promote(mirror.Promote{})), fault.InvalidConfig)
		w.has(w.json(w.promote(mirror.Promote{Force: true})), `"name":"open"`, `"name":"payroll"`, "the source was not contacted",
			"the mirror cannot run on this node")
		w.produce("open", "local")
	})
}

func (w world) addLossyMirror() {
	w.t.Helper()
	w.create("old", leakySettings+" lossy=yes")
	w.becomes(func() any { return strings.Contains(w.json(w.api().Offsets(w.ctx, w.who, "old")), "missed") }, "true")
}

// Goal: a stopped topic degrades the connector, and missed offsets are told until the mirror is gone, and for a last time then. Method: a
// mirror with both is promoted and removed by a user who may not describe the topic.
func TestMirrorLossesOutlastThePromotion(t *testing.T) {
	withMember(t, withLeakyMirror(withLogins), func(w world) {
		boss := w.as("boss")
		boss.allow(access.Alter, "")
		w.addLossyMirror()
		w.has(w.status("old").Tasks[0].Warnings, "topic payroll: not copied")
		w.lacks(w.mirrorStatus(), "not copied")
		w.refused(failed(w.promote(mirror.Promote{Topics: []string{"open", "payroll"}})), fault.InvalidRequest, "payroll with")
		for range 2 { // the second comes from the cache
			w.has(w.mirrorStatus(), `"states":{"promoted":2}`, `"missed":7`)
		}
		w.becomes(func() any { return strings.Contains(w.mirrorStatus(), `"beyond_cut":3`) }, "true")
		w.has(boss.remove("old", false), "topic [hidden] lacks 7 offsets", "3 offsets of topic [hidden] beyond the cut",
			"the last look finds [hidden] with [hidden]")
		w.has(&w.log, "topic payroll lacks 7 offsets", "3 offsets of topic payroll beyond the cut", "the last look finds payroll with [hidden]")
		w.lacks(w.topics(), "connect-old-positions")
	})
}

// Goal: a removal prints and logs the warnings of the tasks, looks once even if those do not run, and says when that has failed. Method: a
// mirror whose last look works only if it is lossy.
func TestRemovalTellsAllWarnings(t *testing.T) {
	for name, tt := range map[string]struct {
		settings string
		paused   bool
		want     []string
	}{
		"running":         {"", false, []string{`"payroll with [hidden]"`, "a last look for records beyond the cut has failed"}},
		"paused":          {" lossy=yes", true, []string{"the last look finds payroll", "the mirror was not running"}},
		"paused, no look": {"", true, []string{"nobody has looked for records beyond the cut since the mirror was paused"}},
	} {
		t.Run(name, func(t *testing.T) {
			withMember(t, withLeakyMirror(cluster.Config{}), func(w world) {
				w.create("old", leakySettings+tt.settings)
				w.becomes(func() any { return strings.Contains(w.mirrorStatus(), "payroll with") }, "true")
				w.refused(failed(w.promote(mirror.Promote{Topics: []string{"open", "payroll"}})), fault.InvalidRequest, "payroll with")
				if tt.paused {
					w.ok(w.api().Pause(w.ctx, w.who, "old"))
				}
				deleted := w.json(w.api().Delete(w.ctx, w.who, "old", false))
				w.has(deleted, tt.want...)
				w.has(&w.log, tt.want...)
				w.lacks(deleted, "hunter2")
			})
		})
	}
}

// Goal: the forced promotion of a removed mirror names what its topics have missed, and no later mirror takes over its offsets. Method: it
// is repeated as the control, and then the mirror is added again.
func TestRemovedMirrorNamesItsLosses(t *testing.T) {
	withMember(t, withLeakyMirror(cluster.Config{}), func(w world) {
		w.addLossyMirror()
		w.has(w.remove("old", false), "stay read-only")
		w.has(w.json(w.promote(mirror.Promote{Force: true})), "topic payroll lacks 7 offsets", "the source was not contacted")
		w.lacks(w.json(w.promote(mirror.Promote{Force: true})), "warnings")
		w.refused(w.try("old", leakySettings), fault.TopicAlreadyExists, "has left its offsets")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "connect-old-positions"))
		w.becomes(func() any { return w.try("old", leakySettings) }, "<nil>")
	})
}
