package worker

import (
	"context"
	"errors"
	"sync"

	"github.com/millstream-io/millstream/cluster/internal/crashloop"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/connect"
)

// runAttempt blocks for one attempt of a task. An attempt that lacks a permission stays paused until the owner has it again.
func (w *Worker) runAttempt(ctx context.Context, l connector.Attempt) connector.Outcome {
	d := l.Spec.(*defined)
	if w.catalog().desired[d.name].Generation != d.Generation {
		return connector.Outcome{} // the host actor is about to stop it, and the status may already say so
	}
	slot := w.statusBoard.slot(d, l.Task)
	attempt, err := w.admit(ctx, d, l.Task, slot)
	if err != nil {
		return connector.Outcome{}
	}
	defer attempt.End() // also after a panic, which the task actor catches
	running, end := context.WithCancel(ctx)
	defer end()
	p := w.newACLCheck(d.owner, end)
	s := p.prepare(d)
	log := w.logger(s).With("task", l.Task)
	slot.begin(w.ports.Now())
	err = guarded(func() error { return w.run(running, l, p, slot, attempt) })
	attempt.End()
	outcome := connector.Outcome{Advanced: slot.end()}
	switch lacks, why := p.lacking(); {
	case ctx.Err() != nil:
	case lacks != nil:
		log.Warn("task paused: the owner of its connector lacks a permission", "user", d.owner.Name, "err", why)
		slot.hold(heldFor(why))
		p.await(ctx, *lacks)
		slot.hold("")
	case running.Err() != nil: // an ACL change has altered the topics that it may read
	case err == nil:
		outcome.Finished = true
		log.Info("task has finished")
	case errors.Is(err, connect.ErrFatal):
		outcome.Err, outcome.Fatal = s.scrub.told(err), true
		log.Error("task has failed, and waits for a restart or other settings", "err", outcome.Err)
	default:
		outcome.Err = s.scrub.told(err)
		log.Warn("task has ended, and is tried again", "err", outcome.Err)
	}
	return outcome
}

// prepare parses a connector's settings with the current secrets. This node must have the plugin.
func (p *aclCheck) prepare(d *defined) *setup {
	plugin, _ := p.w.plugin(d.Plugin)
	p.setup = p.w.prepare(plugin, d.Config, p.w.formatsOver(registryFor(plugin.Name, p.registry())))
	p.setup.owner = p.owner
	return p.setup
}

func (w *Worker) run(ctx context.Context, l connector.Attempt, p *aclCheck, slot *slot, crashes *crashloop.Attempt) error {
	s := p.setup
	if err := invalid(s.problems); err != nil {
		if s.referring { // the secret's file may be repaired, so retry
			return err
		}
		return connect.Fatal(err)
	}
	if err := p.needKnown(); err != nil {
		return err
	}
	var watcher sync.WaitGroup
	watching, stop := context.WithCancel(ctx)
	defer func() { stop(); watcher.Wait() }()
	watcher.Go(func() { p.watch(watching) })
	watcher.Go(func() { w.endWhenIdle(watching, crashes, slot) })

	d := l.Spec.(*defined)
	attempt := s.attempt(w.ports.Port, w.task(s, l.Task, d.Tasks))
	attempt.Task.Legacy = d.Rules < currentRules
	attempt.Task.Snapshots = d.Snapshots
	attempt.Errors.Skips = d.Skips
	attempt.Rows = w.rowsFor(s, attempt.Task)
	attempt.Memory = w.ports.Memory
	attempt.Upgraded = w.ports.Upgraded
	attempt.Epoch = l.Epoch
	attempt.Producer = host.Producer(l.Producer)
	attempt.Peers = producers(l.Peers)
	attempt.Retired = producers(l.Retired)
	attempt.Allow, attempt.Owner = p.allow, p.owner
	attempt.Progress = &slot.progress
	attempt.Committed = crashes.End
	attempt.MayWrite = p.mayWrite
	attempt.Routed = w.routeRecorder(d)
	attempt.Left = w.leftTopics
	attempt.Copied = w.copyRecorder(d, s, slot)
	attempt.Reading = w.inputRecorder(d, slot)
	attempt.Unordered = d.Plugin == "s3-sink" // it also commits only whole objects, which a held partition might never fill
	attempt.Comparisons = w.comparisons(d, p)
	attempt.Refill = w.refillOf(d, s.keepsHistory(d))
	attempt.Schemas, attempt.Audited = w.schemaAccess(d.owner, d.ID), w.audited(d.owner, attempt.Task.Connector)
	defer w.lendIndex(d, attempt.Task)()
	attempt.Task.Logger.Debug("task begins", "epoch", l.Epoch)
	return runner.Run(ctx, attempt)
}

func producers(placed []placement.TaskProducer) (all []host.Producer) {
	for _, p := range placed {
		all = append(all, host.Producer(p))
	}
	return all
}
