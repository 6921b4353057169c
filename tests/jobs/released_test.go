//go:build integration

package jobs

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/harness"
)

// The first releases that have jobs, and whose jobs are listed as applications.
const (
	firstWithJobs = "0.2.0"
	firstListed   = "0.3.0"
)

func releasedJob(t *testing.T, r harness.Release) string {
	t.Helper()
	return harness.EarlierProgram(t, r.Commit, "./tests/jobs/job")
}

// Goal: a released job works exactly once against this server across a kill, shares its tasks with an instance of this build, and hands
// its state over. Method: steady input while it is killed and restarted, a new instance joins, and another takes over its directory. The
// results are verified as in every other run.
func TestReleasedJobIsUpgraded(t *testing.T) {
	takesLong(t)
	harness.SinceRelease(t, firstWithJobs, func(t *testing.T, release harness.Release) {
		program, server := releasedJob(t, release), harness.StartServer(t, t.TempDir())
		r, c, listed := newRun(t, server.Kafka(), true), dial(t, server.GRPC()), release.Version != firstWithJobs
		old := r.startProgram(program, t.TempDir())
		stop := r.feed()
		r.awaitProgress()
		eventually(t, func() error {
			return contains(request(r.ctx, "GET", server.HTTP()+"/metrics/cluster", ""), "millstream_job_tasks{")
		})
		old.Kill()
		old = r.startProgram(program, old.dir)
		r.awaitShared(old)
		if listed {
			r.pauseAndResume(c, old)
		}
		current := r.start(t.TempDir())
		r.awaitShared(old, current)
		if listed {
			r.pauseAndResume(c, old, current)
		}
		old.stop()
		r.awaitState(c, app.Running, 1)
		r.finish(stop, current, r.start(old.dir))
	})
}

// pauseAndResume requires that the cluster lists these instances, and that all their tasks obey both commands.
func (r *run) pauseAndResume(c *client.Client, instances ...job) {
	r.t.Helper()
	r.awaitState(c, app.Running, len(instances))
	ok(r.t, c.PauseApp(r.ctx, r.app))
	r.awaitState(c, app.Paused, len(instances))
	ok(r.t, c.ResumeApp(r.ctx, r.app))
	r.awaitShared(instances...)
}

// awaitState waits until the job and all its tasks have a state, on so many instances.
func (r *run) awaitState(c *client.Client, state string, instances int) {
	r.t.Helper()
	awaitApp(r.t, c, r.app, func(d app.Description) bool {
		differs := func(t app.TaskDetail) bool { return string(t.State) != state }
		allTasks := len(d.Tasks) == partitions*len(r.topo.Graph().Subs) && !slices.ContainsFunc(d.Tasks, differs)
		return d.State == state && d.Job.Instances == instances && allTasks
	})
}

// Goal: a released job is an application on a cluster of this build, and obeys its commands. Method: the scenarios of
// TestApplicationOnEveryNode, TestApplicationStaysPaused and TestApplicationFails, with the release's program.
func TestReleasedJobIsAnApplication(t *testing.T) {
	takesLong(t)
	harness.SinceRelease(t, firstListed, func(t *testing.T, release harness.Release) {
		program := releasedJob(t, release)
		for name, scenario := range map[string]func(*testing.T, *fleet){"listed": onEveryNode, "paused": staysPaused, "failed": fails} {
			t.Run(name, func(t *testing.T) {
				f := newFleet(t)
				f.program = program
				scenario(t, f)
			})
		}
	})
}

// Goal: a job of this build works against the server of each release. Method: two instances, verified as in every other run.
func TestReleasedServer(t *testing.T) {
	takesLong(t)
	harness.SinceRelease(t, firstWithJobs, func(t *testing.T, release harness.Release) {
		const anyPort = "127.0.0.1:0"
		server, err := harness.TryProgram(t, exec.Command(harness.EarlierBinary(t, release.Commit), "server", "--data", t.TempDir(),
			"--kafka-listen", anyPort, "--grpc-listen", anyPort, "--nats-listen", anyPort, "--http-listen", anyPort))
		ok(t, err)
		r := newRun(t, server.Kafka(), true)
		r.finish(r.feed(), r.start(t.TempDir()), r.start(t.TempDir()))
	})
}
